import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import fc from "fast-check";
import { runSteps } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { runs, testSeed } from "../io/testing/test-seed.ts";
import { jsonText } from "./json-text.ts";
import { shownValue } from "./shown-value.ts";

const shown = (value: Uint8Array) => runSteps(shownValue({ value, mod_revision: 7 }, 1000))!;

test("a large value is written as far as somebody reads it", () => {
  const list = Array.from({ length: 9999 }, () => "word");
  const object = { apiVersion: "v1", kind: "List", metadata: { name: "a" }, list };
  const text = `${"line\n".repeat(9999)}end`;
  for (const value of [list, object, { ...object, list: text }]) {
    const { length } = shown(utf8(JSON.stringify(value))).text;
    expect(length).toBeGreaterThan(1000);
    expect(length).toBeLessThan(2000);
  }
  // Each level stands further to the right, so all of it would take gigabytes.
  expect(shown(utf8("[".repeat(9999) + "]".repeat(9999))).text.length).toBeLessThan(2000);
});

test("a small value may not unpack to any size", () => {
  const packed = gzipSync(new Uint8Array(3e6));
  const text = `# gzip, ${packed.length} bytes: more than 2.0 MB unpacked`;
  expect(shown(packed)).toMatchObject({ type: "text", text });
  expect(shown(gzipSync(gzipSync("a"))).type).toBe("hex");
});

test("JSON in lines is that of other programs", () => {
  const property = fc.property(fc.jsonValue(), (value) => {
    expect(runSteps(jsonText(value, Number.POSITIVE_INFINITY))).toBe(
      JSON.stringify(value, null, 2),
    );
  });
  fc.assert(property, { seed: testSeed, numRuns: runs(200) });
});
