// Programs that share a bucket. For many more seeds: bun test/simulation/sharing/main.ts --seeds 3000
import { expect, test } from "bun:test";
import { SHARING_VERSION } from "../../../src/archive/format/log-object.ts";
import { appendObject, endOfTimeline } from "../../../src/archive/timeline/timeline-end.ts";
import { OWN_RELEASE } from "../../../src/base/releases.ts";
import { forEachSeed } from "../../../src/io/testing/test-seed.ts";
import { CommandKind, decodeCommand, kindOf } from "../../../src/state/machine/index.ts";
import { long } from "../../support/marks.ts";
import { HOUR_MS } from "../archive/stage.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { runSharingSeed } from "./run.ts";
import { scenario } from "./scenario.ts";

const EXCLUSIVE = { isShared: false };
const keysOf = async (program) => [...(await program.scan()).keys.keys()];

long.test("sharing keeps its guarantees under faults", () => {
  forEachSeed(16, (seed) => expectNoViolation(runSharingSeed({ seed })));
});

test("a new command needs a decision about the programs of earlier releases", () => {
  // They publish no version. See "Later releases" in src/archive/shared/README.md before you change this.
  expect([SHARING_VERSION, OWN_RELEASE.newestCommand]).toEqual([1, CommandKind.deadlineWrite]);
});

test(
  "an idle program sends nothing, and a read costs one request",
  scenario(async ({ stage, start, read, history, requestsOf }) => {
    const program = start();
    await history.writeExpiring(program, 5000);
    await history.holdLease(program, 5, 0);
    await stage.sleep(1000);
    const count = requestsOf(program).length;
    await read(program);
    await stage.sleep(60_000);
    expect(requestsOf(program).length).toBe(count + 1);
    expect(await keysOf(program)).toEqual([]);
  }),
);

test(
  "only a caller's write displaces an exclusive owner",
  scenario(async ({ stage, start, write, read, history, requestsOf }) => {
    const owner = start(EXCLUSIVE);
    await history.holdLease(owner, 60, 0);
    await history.writeExpiring(owner, 5000);
    const reader = start();
    const isCurrent = history.watch(reader);
    await read(reader);
    const setting = { name: "auto-compaction-retention", value: "1h" };
    expect((await reader.call("settings", "SettingSet", setting)).error).toContain(
      "owns the store",
    );
    owner.freeze();
    await stage.sleep(7000);
    expect((await reader.scan()).error).toMatch(/owns the store.*make one put/);
    owner.thaw();
    await write(owner);
    await read(reader);
    expect(isCurrent()).toBe(true);
    expect(requestsOf(reader, "create").filter((each) => each.includes("/"))).toEqual([]);
    await read(owner);
    await write(reader);
    expect(await history.read(owner)).toBe(false);
  }),
);

test(
  "wrong clocks expire nothing, and short-lived programs expire a dead holder's lease",
  scenario(async ({ stage, start, write, history }) => {
    const holder = start();
    holder.process.jumpWall(-HOUR_MS);
    await write(holder, 2);
    await history.holdLease(holder, 9, 2);
    await history.writeExpiring(holder, 9000);
    holder.kill();
    const startMs = stage.nowMs;
    for (const [afterMs, offsetMs, count] of [
      [8700, HOUR_MS, 4],
      [11_000, -HOUR_MS, 2],
    ]) {
      await stage.sleep(startMs + afterMs - stage.nowMs);
      const job = start();
      job.process.jumpWall(offsetMs);
      expect(await keysOf(job)).toHaveLength(count);
      job.kill();
    }
  }),
);

test(
  "a lease has the same remaining time everywhere, and a late renewal fails",
  scenario(async ({ stage, start }) => {
    const holder = start();
    await holder.call("lease", "LeaseGrant", { ID: -7n, TTL: 20 });
    await stage.sleep(10_000);
    const { TTL } = await start().call("lease", "LeaseTimeToLive", { ID: -7n });
    expect(TTL).toBeWithin(8, 12);
    await stage.sleep(12_000);
    expect(await holder.renew(-7n)).toEqual({ TTL: 0 });
  }),
);

test(
  "writes keep their order while they wait for an audit, and leave it half of their time",
  scenario(async ({ stage, bucket, start, write }) => {
    const program = start();
    await write(program);
    bucket.traps.add((_, request) =>
      /^create .*\/part\//.test(request) ? { delayMs: 0, outcome: "dropped" } : null,
    );
    const startMs = stage.nowMs;
    const first = program.put("a", {}, { timeoutMs: 1000 });
    await stage.sleep(200);
    await Promise.all([first, program.put("b", {}, { timeoutMs: 200 })]);
    expect(stage.nowMs - startMs).toBeWithin(500, 1000);
    const { keys } = await program.scan();
    expect(keys.get("b").mod_revision).toBe(keys.get("a").mod_revision + 1);
  }),
);

test(
  "an interrupted base is written again, and its parts are removed",
  scenario(async ({ stage, start, write, history, names, freezeAt }) => {
    const first = start();
    await write(first);
    const frozen = freezeAt(first, /^create .*\/part\//, 0);
    void history.write(first);
    const part = await frozen;
    await stage.sleep(2 * HOUR_MS);
    expect(names("/part/")).toEqual([part]);
    const second = start();
    await write(second);
    second.kill();
    const stored = [...names("/base/"), ...names("/part/")];
    first.thaw();
    await stage.sleep(2000);
    expect([...names("/base/"), ...names("/part/")]).toEqual(stored);
    expect([stored.length, stored.includes(part)]).toEqual([2, false]);
  }),
);

long.test(
  "programs that are killed after one write keep the start short",
  scenario(async ({ stage, start, write, names, requestsOf }) => {
    for (let count = 0; count < 150; count++) {
      const job = start({ flags: { "archive-retention": 24 * HOUR_MS } });
      await job.scan();
      expect(requestsOf(job).length).toBeLessThan(55);
      await write(job);
      job.kill();
      await stage.sleep(count < 120 ? 1000 : 5 * HOUR_MS);
    }
    expect(names("/base/").length).toBeWithin(1, 4);
    expect(names("/").length).toBeLessThan(40);
  }, 25),
);

test(
  "a backup and a store with authentication cannot be shared",
  scenario(async ({ stage, bucket, start, read, write }) => {
    const backedUp = start({ ...EXCLUSIVE, flags: { "archive-sync": false } });
    await backedUp.put("a");
    await stage.sleep(2000);
    expect((await start().scan()).error).toContain("it is a backup");
    backedUp.kill();
    bucket.empty();
    const owner = start(EXCLUSIVE);
    await write(owner);
    const reader = start();
    await read(reader);
    for (const [service, type] of [
      ["auth", "AuthEnable"],
      ["cluster", "MemberAdd"],
    ])
      expect((await reader.call(service, type)).error).toContain("a shared store does not support");
    await owner.call("auth", "AuthUserAdd", { name: "root", options: { no_password: true } });
    await owner.call("auth", "AuthUserGrantRole", { user: "root", role: "root" });
    await owner.call("auth", "AuthEnable");
    expect((await reader.scan()).error).toContain("it has authentication");
  }),
);

test(
  "a store that begins to ignore conditions gets no more writes after an audit",
  scenario(async ({ bucket, start, write, read }) => {
    const program = start();
    await write(program);
    bucket.files.store.faults.ignoresConditions = true;
    expect((await program.put("a")).error).toContain("ignores conditional writes");
    await read(program);
  }),
);

test(
  "a program without enough memory fails alone",
  scenario(async ({ start, write, read, requestsOf }) => {
    let bytes = 0;
    const memory = { residentBytes: () => bytes, collect() {} };
    const large = start();
    await write(large);
    const small = start({ options: { memory, memoryLimitBytes: 128 << 20 } });
    await read(small);
    bytes = 127 << 20;
    await write(large);
    expect((await small.scan()).error).toContain("does not fit into this program's memory");
    expect(requestsOf(small, "create").filter((each) => each.includes("/"))).toEqual([]);
  }),
);

long.test(
  "a retry that is frozen until its record has expired is not applied again",
  scenario(async ({ stage, bucket, start, write }) => {
    const [sleeper, busy] = [start(), start()];
    await write(sleeper, 2);
    bucket.disturb("deaf", 8000, sleeper.process);
    const send = () => sleeper.put("once", {}, { idempotencyKey: "key" });
    expect((await send()).error).toContain("timed out");
    sleeper.freeze("both");
    const retried = send();
    for (let second = 0; second < 170; second++)
      await Promise.all([write(busy), stage.sleep(1000)]);
    sleeper.thaw();
    await retried;
    await send();
    expect((await busy.scan()).keys.get("once").version).toBe(1);
  }),
);

test(
  "expired history is compacted with the next write, or alone if memory is short",
  scenario(async ({ stage, start, write }) => {
    let bytes = 0;
    const memory = { residentBytes: () => bytes, collect() {} };
    const program = start({ options: { memory, memoryLimitBytes: 1024 << 20 } });
    await program.call("settings", "SettingSet", {
      name: "auto-compaction-retention",
      value: "5s",
    });
    const errorAt = async (revision) =>
      (await program.call("kv", "Range", { key: Uint8Array.of(1), revision })).error;
    await write(program, 2);
    await stage.sleep(15_000);
    expect(await errorAt(2)).toBeUndefined();
    await write(program);
    expect(await errorAt(2)).toContain("compacted");
    bytes = 900 << 20;
    await stage.sleep(15_000);
    expect(await errorAt(3)).toContain("compacted");
  }),
);

test(
  "an object of a later version stops sharing programs",
  scenario(async ({ bucket: { files }, start, write }) => {
    const program = start();
    await write(program);
    const end = await endOfTimeline(files, (await files.timelines())[0]);
    const sharing = { ...end.sharing, version: SHARING_VERSION + 1 };
    await appendObject(files, end, { ...end, sharing, instance: "later", entries: [], marks: [] });
    expect((await program.scan()).error).toContain("upgrade this program");
  }),
);

test(
  "a write that has timed out is not stored by a later one",
  scenario(async ({ stage, bucket, start, write }) => {
    const program = start();
    await write(program, 3);
    bucket.disturb("rejecting", 30_000, null);
    expect((await program.put("abandoned")).error).toContain("timed out");
    await stage.sleep(60_000);
    await write(program);
    expect(await keysOf(program)).not.toContain("abandoned");
  }),
);

test(
  "a TTL does not run during a takeover",
  scenario(async ({ start }) => {
    const program = start();
    await program.put("a", { ttl_ms: 1000 });
    expect(await keysOf(program)).toEqual(["a"]);
  }),
);

test(
  "a restarted member lets its client confirm a write that may be a late retry",
  scenario(async ({ stage, start, write, read }) => {
    const busy = start();
    await write(busy, 3);
    const restarted = start({ isRestart: true });
    await read(restarted);
    await stage.sleep(60_000);
    await write(busy);
    const send = () => restarted.put("a", {}, { idempotencyKey: "key" });
    expect([(await send()).error, (await send()).error]).toEqual([
      "etcdserver: request timed out",
      undefined,
    ]);
  }),
);

test(
  "the commands of two programs have different origins",
  scenario(async ({ bucket: { files }, start, write }) => {
    await write(start());
    await write(start());
    const { logs } = await files.listing((await files.timelines())[0]);
    const objects = (await Promise.all(logs.map((file) => files.log(file)))).flat();
    const puts = objects
      .flatMap(({ entries }) => entries)
      .filter(({ index, data }) => index > 1 && kindOf(data) === CommandKind.put);
    expect(new Set(puts.map(({ data }) => decodeCommand(data).origin)).size).toBe(2);
  }),
);
