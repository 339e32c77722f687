// A start continues from the head that it has read before its download, so that head may be old.
import { expect, test } from "bun:test";
import { HEAD } from "../../../src/archive/shared/head.ts";
import { joinStore, readHead } from "../../../src/archive/shared/join.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { keysOf, SHORT_LOG, scenario } from "./scenario.ts";

const LATE = { delayMs: 1500, outcome: "answered" };
const RANGE = { key: utf8("key"), serializable: true };

test.each([
  ["Range", RANGE, (response) => response],
  ["Txn", { success: [{ request_range: RANGE }] }, ({ responses }) => responses[0].response_range],
])("a serializable %s sees a write from early in a slow start", (method, request, rangeOf) =>
  scenario(async ({ start, write, trap }) => {
    const writer = start();
    await write(writer);
    await writer.defragment();
    const slow = start();
    await trap(slow, "read shared", LATE);
    await writer.put("key");
    expect(rangeOf(await slow.call("kv", method, request)).count).toBe(1);
  })(),
);

test(
  "a start reads the head again if a segment has been removed meanwhile",
  scenario(async ({ start, write, read, trap, limits }) => {
    const writer = start();
    limits.segmentsMin = limits.segmentsMax = 64;
    await write(writer, 3);
    const slow = start();
    await trap(slow, "read shared", LATE);
    await writer.defragment();
    await read(slow);
  }, SHORT_LOG),
);

test(
  "a first write waits for a slow test of conditional writes",
  scenario(async ({ bucket, start, write, trap, objects }) => {
    await write(start());
    const before = objects.get(HEAD);
    bucket.files.store.faults.ignoresConditions = true;
    const program = start();
    void trap(program, "replace current", LATE);
    expect((await program.put("key")).error).toContain("conditional writes");
    expect(objects.get(HEAD)).toBe(before);
  }),
);

test(
  "the test of conditional writes is repeated after an outage",
  scenario(async ({ stage, bucket, start, write, read }) => {
    await write(start());
    const program = start();
    await read(program);
    bucket.disturb("rejecting", 30_000, null);
    expect((await program.put("abandoned")).error).toContain("timed out");
    await stage.sleep(60_000);
    await program.put("key");
    expect(await keysOf(program)).toContain("key");
  }),
);

test(
  "a transaction that writes sees no key that has expired while the clocks stood still",
  scenario(async ({ stage, start }) => {
    const program = start();
    await program.put("key", { ttl_ms: 2000 });
    program.freeze("both");
    await stage.sleep(10_000);
    program.thaw();
    const success = [{ request_put: { key: RANGE.key, ignore_value: true } }];
    expect((await program.call("kv", "Txn", { success })).error).toContain("key not found");
  }),
);

test(
  "the head from before a program's first call is used for only a second",
  scenario(async ({ stage, bucket, start, write }) => {
    const writer = start();
    await write(writer);
    const files = bucket.filesOf(writer.process);
    const known = await readHead(files);
    await write(writer);
    expect(await joinStore(files, known)).toBe(known);
    await stage.sleep(1000);
    expect((await joinStore(files, known)).tail).toHaveLength(known.tail.length + 1);
  }),
);
