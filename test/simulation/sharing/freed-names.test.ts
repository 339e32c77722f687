// The rules of src/archive/shared/README.md, and buckets that lose their objects.
import { expect, test } from "bun:test";
import { pruneTimelines, rollBack, verifyTimeline } from "../../../src/archive/index.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { DAY_MS } from "../archive/stage.ts";
import { scenario } from "./scenario.ts";

const NEXT_OBJECT = /^create .*\/log\//;

test(
  "a write into a freed name does not count",
  scenario(async ({ stage, bucket, objects, start, write, read, freeNames, freezeAt }) => {
    const [sleeper, reader, busy] = [start(), start(), start()];
    await write(sleeper, 2);
    await read(reader);
    const frozen = freezeAt(sleeper, NEXT_OBJECT, 20_000, "both");
    const written = write(sleeper);
    const name = await frozen;
    await freeNames(busy);
    expect(objects.has(name)).toBe(false);
    await stage.sleep(20_000);
    expect(objects.has(name)).toBe(true);
    await read(reader);
    expect(await verifyTimeline(bucket.files, name.split("/")[0], () => {})).toEqual([]);
    sleeper.thaw();
    await written;
    await read(busy);
    expect(objects.has(name)).toBe(false);
  }),
);

test(
  "a free name is not trusted after a suspension",
  scenario(async ({ start, write, read, freeNames }) => {
    const [reader, busy] = [start(), start()];
    await write(reader, 2);
    reader.freeze("monotonic");
    await freeNames(busy);
    reader.thaw();
    await read(reader);
  }),
);

test(
  "a name is not freed while a program trusts it",
  scenario(async ({ stage, start, write, read, names }) => {
    const [reader, busy] = [start(), start()];
    await write(busy, 20);
    await stage.sleep(10_000);
    await read(reader);
    const [seenMs, last] = [stage.nowMs, names("/log/").at(-1)];
    await write(busy, 54);
    expect(stage.nowMs - seenMs).toBeLessThan(2900);
    await read(reader);
    // The first object is a takeover, which is never removed.
    expect(names("/log/")[1]).toBe(last);
  }),
);

test(
  "an operator's pruning frees no trusted name",
  scenario(async ({ stage, bucket, start, write, names }) => {
    await write(start(), 3);
    await stage.sleep(1000);
    const prune = () => pruneTimelines(bucket.files, bucket.files.clock.wallMs());
    const before = names("/log/");
    await prune();
    expect(names("/log/")).toEqual(before);
    await stage.sleep(6000);
    await prune();
    expect(names("/log/").length).toBeLessThan(before.length);
  }),
);

test(
  "an object in a freed name is not merged",
  scenario(async ({ bucket, objects, start, write, names }) => {
    const program = start();
    await write(program, 6);
    const [other, first, second] = names("/log/").slice(-3);
    const merged = `${first.replace("/log/", "/merged/")}-${second.split("/").at(-1)}`;
    const expected = [...names("/merged/"), merged];
    // Between the audit's listing and its read, others merge the object, and its name gets another content.
    bucket.traps.add((_, request) => {
      if (request !== `read ${first}`) return null;
      objects.set(merged, Buffer.concat([objects.get(first), objects.get(second)]));
      objects.set(first, objects.get(other));
      return { delayMs: 0, outcome: "answered" };
    });
    await write(program, 34);
    expect(names("/merged/")).toEqual(expected);
  }),
);

test(
  "an emptied bucket fails all calls, and stays empty",
  scenario(async ({ stage, bucket, start, write, read, names }) => {
    const [writer, reader] = [start(), start()];
    await write(writer);
    await read(reader);
    bucket.empty();
    expect((await writer.put("lost")).error).toContain("was deleted or replaced");
    for (let count = 0; count < 3; count++) await Promise.all([reader.scan(), stage.sleep(1000)]);
    expect((await reader.scan()).error).toContain("was deleted or replaced");
    expect((await start({ isRestart: true }).scan()).error).toContain("was deleted");
    expect([...names("/log/"), ...names("timelines/")]).toEqual([]);
  }),
);

test.each([0, 1, 3])("a bucket that lost its last object and got %d others is noticed", (count) =>
  scenario(async ({ objects, start, write, read, names }) => {
    const [writer, reader] = [start(), start()];
    await write(writer, 2);
    await read(reader);
    await write(writer);
    await read(reader);
    objects.delete(names("/log/").at(-1));
    const next = start();
    await next.scan();
    for (let left = count; left > 0; left--) await next.put(`other${left}`);
    for (const program of [reader, writer])
      expect((await program.put("lost")).error).toContain("was deleted or replaced");
    expect((await next.put("kept")).error).toBeUndefined();
  })(),
);

test(
  "a program that has slept beyond the retention downloads the store again",
  scenario(async ({ stage, start, write, read }) => {
    const sleeper = start();
    await write(sleeper, 2);
    sleeper.freeze();
    for (let day = 0; day < 3; day++) {
      await stage.sleep(1.1 * DAY_MS);
      const job = start({ flags: { "archive-retention": DAY_MS } });
      await write(job);
      job.kill();
    }
    sleeper.thaw();
    await read(sleeper);
    await write(sleeper);
    expect(stage.counts.get("restarted: take-over")).toBe(1);
  }),
);

test(
  "running programs follow a rollback",
  scenario(async ({ bucket, start }) => {
    const [writer, reader] = [start(), start()];
    for (const key of ["kept", "undone"]) await writer.put(key);
    await reader.scan();
    const moment = { kind: "revision", revision: 2 };
    const options = { disk: new FaultDisk(), path: "/db", moment, timeline: "", onProgress() {} };
    await rollBack(bucket.files, { id: "command", host: "", isSynced: false }, options);
    expect((await writer.put("rejected")).error).toContain("the store was restored");
    expect([...(await reader.scan()).keys.keys()]).toEqual(["kept"]);
    const setting = { name: "auto-compaction-retention", value: "1h" };
    expect((await reader.call("settings", "SettingSet", setting)).error).toBeUndefined();
    expect((await writer.put("later")).header.revision).toBeGreaterThan(3);
  }),
);

test(
  "a busy reader notices an older copy of the bucket within three seconds",
  scenario(async ({ stage, objects, start, write, names }) => {
    const program = start();
    await write(program, 4);
    objects.delete(names("/log/").at(-1));
    for (let count = 0; count < 3; count++) await Promise.all([program.scan(), stage.sleep(1000)]);
    expect((await program.scan()).error).toContain("was deleted or replaced");
  }),
);

test(
  "a restarted member joins only the store that its program has used",
  scenario(async ({ bucket, start, write, read }) => {
    const joined = { store: "" };
    await write(start({ joined }));
    await read(start({ joined, isRestart: true }));
    bucket.empty();
    await start().scan();
    expect((await start({ joined, isRestart: true }).scan()).error).toContain(
      "was deleted or replaced",
    );
  }),
);
