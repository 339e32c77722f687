// Scripted runs in which members start, stop and replace each other at awkward times. `mutants.ts` has the change of
// the source that makes each of these tests fail.

import { expect, test as quickTest } from "bun:test";
import { findEnd, readCurrent } from "../../../src/archive/index.ts";
import { runSteps } from "../../../src/base/budget.ts";
import { LogReader } from "../../../src/wal/index.ts";
import { long } from "../../support/marks.ts";
import { ClientCall } from "../clients/client-call.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { runScenario } from "./scenario.ts";
import { DAY_MS, HOUR_MS } from "./stage.ts";

const { test } = long;

test("a cloned disk whose log has diverged is restored", () =>
  runScenario("backup", async (run) => {
    const original = await run.start();
    const keys = [await run.write(original)];
    // The clone runs without the archive, and its log becomes longer than the archived one.
    const clone = run.fleet.start(original.disk, "m1", false);
    await clone.ready;
    for (let i = 0; i < 2; i++) await run.write(clone);
    await run.stop(clone);
    keys.push(await run.write(original));
    original.kill();

    const member = await run.start(clone.disk);
    keys.push(await run.write(member));
    expect([...(await run.fleet.clients.scan(member))!].sort()).toEqual(keys);
    expect([...(await run.latest()).keys]).toEqual(keys);
  }));

test("a stop notices an archive that was emptied during an upload", () =>
  runScenario("backup", async (run) => {
    const before = await run.start();
    const key = await run.write(before);
    await run.stop(before);
    // After a day, the next audit uploads a new base. Its parts are lost, but its manifest arrives.
    await run.quiet(2 * DAY_MS);
    const upload = run.delay(/^create \S+\/base\//, 1500);
    const member = await run.start(before.disk);
    await upload;
    run.bucket.empty();
    await run.stop(member);

    expect([...(await run.latest()).keys]).toEqual([key]);
  }));

test("a follower that stops reports a timeline without a base", () =>
  runScenario("cluster", async (run) => {
    const { leader, follower } = await run.startCluster();
    await run.write(leader);
    await run.quiet(2000);
    expect(await run.objects(/\/base\//)).toHaveLength(1);
    run.bucket.empty((name) => !name.includes("/base/"));

    expect(await follower.stop()).toBe("stop failed");
    expect(follower.reason).toContain("no complete copy of the database");
  }));

test("a member replaces a current timeline of which only the name is left", () =>
  runScenario("backup", async (run) => {
    const before = await run.start();
    const keys = [await run.write(before)];
    const lost = before.timeline();
    await run.stop(before);
    run.bucket.empty((name) => name.startsWith("current/"));
    expect((await readCurrent(run.bucket.files))!.timeline).toBe(lost);

    const member = await run.start(before.disk);
    keys.push(await run.write(member));
    expect(member.timeline()).not.toBe(lost);
    expect([...(await run.latest()).keys]).toEqual(keys);
  }));

test("a synced member starts although an emptied archive lacks applied entries", () =>
  runScenario("synced", async (run) => {
    const before = await run.start();
    const keys = [await run.write(before)];
    const older = (await run.objects(/\/log\//)).at(-1);
    keys.push(await run.write(before));
    before.kill();
    // A late request may leave one object of the log, so that the timeline seems to end before the second write.
    run.bucket.empty((name) => name === older || !/\/(log|merged|base|part)\//.test(name));
    // Without --archive-sync, the member applies its whole log and stores it in its database.
    const plain = run.fleet.start(before.disk, "m1", false);
    await plain.ready;
    await run.stop(plain);

    const member = await run.start(plain.disk);
    keys.push(await run.write(member));
    expect([...(await run.latest()).keys]).toEqual(keys);
  }));

test("a lease that expires during an idle stop does not keep the others alive", () =>
  runScenario("synced", async (run) => {
    const before = await run.start();
    const timeline = before.timeline();
    const long = await run.fleet.clients.grant(before, 60);
    await run.fleet.clients.grant(before, 3);
    // Releases before 0.10.0 revoke leases during a stop, and a deadline leaves such an entry too.
    before.member!.parts.leaseExpiry.suspend = () => {};
    const stopped = run.stop(before, true);
    await run.delay(/^list \S+\/base\//, 0);
    run.bucket.disturb("stalled", 5000, null);
    await stopped;
    // The revocation of the short lease is on the disk, but not in the archive.
    const { index } = (await findEnd(run.bucket.files, timeline))!.last;
    const reader = new LogReader(before.disk, `${DATA_DIRECTORY}/member/wal`, index);
    expect(runSteps(reader.read(index + 1))).not.toBeNull();

    await run.quiet(HOUR_MS);
    const after = await run.start(before.disk);
    await run.quiet(5000);
    expect(after.member!.state.lessor.has(long!)).toBe(false);
  }));

test("a stop during a pruning also removes the objects that were merged meanwhile", () =>
  runScenario("synced", async (run) => {
    const member = await run.start();
    let isPruning = false;
    void run.delay(/^remove .*\/log\//, 3000).then(() => (isPruning = true));
    while (!isPruning) await run.write(member);
    const earlier = await run.objects(/\/log\//);
    for (let i = 0; i < 20; i++) await run.fleet.clients.write(member);
    await run.stop(member, true);
    expect(await run.objects(/\/log\//)).not.toContain(earlier.at(-1));
  }));

test("a stop is audited and recorded while the retention is removing a timeline", () =>
  runScenario(
    "backup",
    async (run) => {
      const first = await run.start();
      await run.write(first);
      const removal = new RegExp(`^remove ${first.timeline()}/`);
      await run.stop(first);
      await run.restores.rollBack(await run.latest());
      await run.quiet(2 * HOUR_MS);
      const removals = Array.from({ length: 20 }, () => run.delay(removal, 4000));
      const before = await run.start();
      await removals[0];
      const lease = await run.fleet.clients.grant(before, 60);
      const key = await run.write(before);
      // Only an audit notices that the base is gone.
      const bases = `${before.timeline()}/base/`;
      run.bucket.empty((name) => !name.startsWith(bases));
      await run.stop(before, true);
      expect(await run.objects(new RegExp(bases))).toHaveLength(1);
      expect((await run.latest()).keys).toContain(key);

      await run.quiet(HOUR_MS);
      const after = await run.start(before.disk);
      await run.quiet(5000);
      expect(after.member!.state.lessor.has(lease!)).toBe(false);
    },
    { retentionMs: HOUR_MS },
  ));

test("an embedded member on a copied disk honors the renewals since the copy", () =>
  runScenario(
    "synced",
    async (run) => {
      const original = await run.start();
      const lease = (await run.fleet.clients.grant(original, 20))!;
      // This instance is killed before it opens its files, so it only keeps a copy of the disk.
      const copy = run.fleet.start(original.disk, "m1", false);
      copy.kill();
      await run.quiet(15_000);
      expect(await run.fleet.clients.keepAlive(original, lease)).toBe(20);
      const promisedMs = run.stage.nowMs + 20_000;

      const successor = await run.start(copy.disk);
      await run.quiet(promisedMs - run.stage.nowMs);
      expect(successor.member!.state.lessor.has(lease)).toBe(true);
      await run.quiet(10_000);
      expect(successor.member!.state.lessor.has(lease)).toBe(false);
    },
    { embedding: "private" },
  ));

test("a second member is archived before its addition is acknowledged", () =>
  runScenario(
    "backup",
    async (run) => {
      const founder = await run.start();
      await run.quiet(1000);
      const request = { peerURLs: ["http://m2.test:2380"], isLearner: true };
      const error = await new Promise((resolve) => {
        const call = new ClientCall((_, error) => resolve(error));
        founder.process.input(0, () => founder.member!.services.cluster.memberAdd(request, call));
      });
      founder.kill();
      expect(error).toBeNull();

      const empty = run.fleet.start(null);
      expect(await empty.ready).toBe(false);
      expect(empty.reason).toContain("the archive contains a cluster of 2 members");
    },
    { intervalMs: HOUR_MS },
  ));

quickTest("an upload from before an outage does not let a second member be added", () =>
  runScenario("backup", async (run) => {
    const founder = await run.start();
    await run.quiet(1000);
    const upload = run.delay(/^create .*\/log\//, 500);
    await run.fleet.clients.write(founder);
    await upload;
    run.bucket.disturb("rejecting", HOUR_MS, null);

    const request = { peerURLs: ["http://m2.test:2380"], isLearner: true };
    const error = await new Promise((resolve) => {
      const call = new ClientCall((_, error) => resolve(error));
      founder.process.input(0, () => founder.member!.services.cluster.memberAdd(request, call));
    });
    expect(error?.message).toContain("while the archive cannot be written");
    expect(founder.member!.state.membership.count()).toBe(1);
  }),
);

test("a time during a clean stop is restored", () =>
  runScenario("backup", async (run) => {
    const before = await run.start();
    const key = await run.write(before);
    await run.stop(before);
    const atMs = await run.quiet(HOUR_MS);
    await run.write(await run.start(before.disk));

    expect(await run.keysAt(atMs)).toEqual([key]);
  }));

test("a part that arrives after its timeline was removed is pruned, too", () =>
  runScenario(
    "backup",
    async (run) => {
      const { store } = run.bucket.files;
      let member = await run.start();
      await run.write(member);
      const replaced = new RegExp(`${member.timeline()}/part/`);
      const [part] = await run.objects(replaced);
      const bytes = await store.read(part!);
      await run.stop(member);
      await run.restores.rollBack(await run.latest());
      const runAfterRetention = async (): Promise<void> => {
        await run.quiet(2 * HOUR_MS);
        member = await run.start(member.disk);
        await run.stop(member);
      };
      await runAfterRetention();
      expect(await run.bucket.files.timelines()).toHaveLength(1);

      await store.create(part!, bytes!);
      await runAfterRetention();
      expect(await run.objects(replaced)).toEqual([]);
    },
    { retentionMs: HOUR_MS },
  ));

test("a merged object that another leader has replaced is not reported as corrupt", () =>
  runScenario("cluster", async (run) => {
    const { leader, follower } = await run.startCluster();
    while ((await run.objects(/\/merged\//)).length < 2) await run.write(leader);
    // The next audit reads the larger merged object before it removes the smaller one.
    const read = run.delay(/^read \S+\/merged\//, 9000);
    void run.fleet.clients.write(leader);
    const merged = new RegExp((await read).slice("read ".length));
    leader.pause();
    await run.quiet(4000);
    while ((await run.objects(merged)).length > 0) await run.write(follower);
    leader.resume();
    await run.quiet(3000);

    expect(run.trace.filter((line) => line.includes("corrupt"))).toEqual([]);
    await run.latest();
  }));

// The ledger of backup mode allows the copy and its original to serve at the same time.
test("a replaced member serves no read once the promotion has returned", () =>
  runScenario(
    "backup",
    async (run) => {
      const old = await run.start();
      await run.write(old);
      const copy = await run.startCopy();
      const timeline = copy.timeline();
      await run.stop(copy);
      // The write renews the ownership lease, which lets the member serve reads without asking the store.
      await run.fleet.clients.write(old);
      await run.restores.promote(timeline, copy.startMs);

      expect(await run.fleet.clients.scan(old)).toBeNull();
    },
    { isSynced: true },
  ));

test("a promotion ends the first timeline although its member has yet to mark it as current", () =>
  runScenario("backup", async (run) => {
    // The member repeats a slow request.
    for (let count = 0; count < 8; count++) void run.delay(/^create current\//, 9000);
    const old = await run.start();
    const key = await run.write(old);
    const earlierMs = await run.quiet(2400);
    await run.write(old);
    const copy = await run.startCopy();
    const timeline = copy.timeline();
    await run.stop(copy);
    const upload = run.delay(/^create \S+\/log\//, 1000);
    const late = await run.fleet.clients.write(old);
    await upload;
    expect(await run.objects(/^current\//)).toEqual([]);
    await run.restores.promote(timeline, copy.startMs);
    await run.quiet(3000);

    expect((await run.latest()).keys).not.toContain(late!.key);
    expect(old.isReplaced).toBe(true);
    expect(await run.keysAt(earlierMs)).toEqual([key]);
  }));
