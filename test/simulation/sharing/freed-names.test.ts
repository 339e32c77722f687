// The rules of src/archive/shared/README.md, and buckets that lose their objects.
import { expect, test } from "bun:test";
import { pruneTimelines, verifyTimeline } from "../../../src/archive/index.ts";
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
    await write(busy, 2);
    await stage.sleep(10_000);
    await read(reader);
    const [seenMs, last] = [stage.nowMs, names("/log/").at(-1)];
    await write(busy, 66);
    expect(stage.nowMs - seenMs).toBeLessThan(2900);
    await read(reader);
    expect(names("/log/")).toContain(last);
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
  scenario(async ({ stage, bucket, start, write, history, freeNames, freezeAt, names }) => {
    const [sleeper, merger, busy] = [start(), start(), start()];
    await write(sleeper, 2);
    const frozen = freezeAt(sleeper, NEXT_OBJECT, 20_000);
    void history.write(sleeper);
    const name = await frozen;
    await write(merger, 2);
    let isFrozen = false;
    // The other objects of the merge are read at once, and this one after it was created again.
    void freezeAt(merger, new RegExp(`^read ${name}`), 22_000).then(() => (isFrozen = true));
    while (!isFrozen) await stage.within(500, history.write(merger));
    const { objects } = bucket.files.store;
    const originals = names("/log/")
      .filter((each) => each !== name)
      .map((each) => [each, objects.get(each)]);
    await freeNames(busy);
    await stage.sleep(22_000);
    for (const [each, bytes] of originals) objects.set(each, bytes);
    merger.thaw();
    await stage.sleep(2000);
    expect(await verifyTimeline(bucket.files, name.split("/")[0], () => {})).toEqual([]);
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
