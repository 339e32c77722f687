import { expect, test } from "bun:test";
import { momentOf } from "./moment-of.ts";

const at = (text) => ({ changed: (name) => name === "at", text: (name) => ({ at: text })[name] });

test("a revision in --at is rejected with the name of the flag that takes one", () => {
  expect(() => momentOf(at("500"), 1e6)).toThrow(/^--at 500 .* use --revision/);
  expect(() => momentOf(at("1:2:3:4"), 1e6)).toThrow("neither a time");
  expect(() => momentOf(at("500"), 1e6, ["at", "entry"])).toThrow("the unit is missing");
  expect(momentOf(at("500s"), 1e6)).toEqual({ kind: "time", wallMs: 500_000 });
});
