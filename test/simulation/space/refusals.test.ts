/** The disks refuse space from the nth call on, for every n, and later relent. */
import { expect } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { testSeed, testShare } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { SETUPS, simulate } from "./cluster.ts";

const { test } = long;

/** Starts a cluster, grows the log's segments, and shrinks them again. */
async function work(cluster, isOver) {
  await cluster.until("a leader", () => cluster.leader || isOver());
  for (const [i, bytes] of [10, 200_000, 200_000, 10, 400_000, 600_000, 10].entries()) {
    if (!isOver()) await cluster.put(`key${i}`, bytes);
  }
  if (!isOver()) cluster.leader?.member.parts.defragmenter.run(() => {});
  await cluster.stage.sleep(300);
}

/** Returns the number of calls that the first member made before its disk relented. */
function refuseFrom(setup, first) {
  let calls = 0;
  let writesInRow = 0;
  simulate({ ...setup, seed: testSeed + (first % 1000 || 0) }, async (cluster) => {
    // Equal disks fill together, and otherwise one fills alone.
    const disks = cluster.instances.slice(0, first % 5 < 3 ? 3 : 1).map(({ disk }) => disk);
    for (const disk of disks) {
      const { freeBytes } = disk;
      disk.freeBytes = (path) =>
        calls > first && !setup.isReportFalse ? 0 : freeBytes.call(disk, path);
      disk.refuse = (operation) => {
        if (operation === "read" || operation === "list") return null;
        if (disk === disks[0]) {
          // The later pages of a commit are like its second one.
          writesInRow = operation === "write" ? writesInRow + 1 : 0;
          if (writesInRow <= 2) calls++;
        }
        return calls <= first ? null : setup.isReportFalse ? "EDQUOT" : "ENOSPC";
      };
    }
    await work(cluster, () => cluster.restarts > 0);
    await cluster.stage.sleep((first % 3 || 0) * 1000);
    for (const disk of disks) {
      disk.refuse = () => null;
      delete disk.freeBytes;
    }
    await cluster.until("a write", async () => (await cluster.put("resumed", 10)) === null);
    await cluster.ready();
    // This loses the pages of a failed sync, unless they were written again.
    cluster.cutPower();
    cluster.start();
    await cluster.ready();
    await cluster.check();
  });
  return calls;
}

test.each(SETUPS)("members lose nothing and resume by themselves: %j", (setup) => {
  const calls = refuseFrom(setup, Infinity);
  expect(calls).toBeGreaterThan(80);
  // On CI, the four setups of each size share the calls. With CAIRN_SHARE=4, each one tries all of them.
  const step = Math.ceil(4 / testShare);
  for (let first = (testSeed + SETUPS.indexOf(setup)) % step; first < calls; first += step) {
    try {
      refuseFrom(setup, first);
    } catch (error) {
      throw new Error(`refusing from call ${first}: ${error.message}`);
    }
  }
});

test("no entry is applied after a commit was refused between two entries of one turn", () => {
  simulate({ size: 1, flags: { "backend-batch-interval": 3_600_000 } }, async (cluster) => {
    await cluster.ready();
    await cluster.put("first", 10);
    const value = new Uint8Array(3000);
    const success = Array.from({ length: 100 }, (_, i) => ({
      request_put: { key: utf8(`${i}`), value },
    }));
    expect((await cluster.send("txn", { success })).error).toBeNull();
    for (let i = 0; i < 3; i++) await cluster.put(`key${i}`, 10);
    cluster.cutPower();
    // The next start replays those entries together, and the transaction holds a commit back until it is applied.
    cluster.setup.flags = { "backend-batch-limit": 1 };
    cluster.start();
    const [{ disk }] = cluster.instances;
    const isReplaying = () => cluster.instances[0].member?.state.store.revision() > 1;
    disk.refuse = (operation, path) =>
      operation === "write" && path.endsWith("/db") && isReplaying() ? "ENOSPC" : null;
    await cluster.until("three restarts", () => cluster.restarts >= 3);
    disk.refuse = () => null;
    await cluster.ready();
    await cluster.check();
  });
});

test("the timers of a member that was refused space never fire beside its successor", () => {
  simulate({ size: 1 }, async (cluster) => {
    await cluster.ready();
    const { member, disk } = cluster.leader;
    let hasFired = false;
    member.options.clock.setTimer(20_000, () => (hasFired = true));
    disk.refuse = (operation) => (operation === "write" ? "ENOSPC" : null);
    await cluster.put("refused", 10);
    disk.refuse = () => null;
    await cluster.stage.sleep(30_000);
    expect([cluster.restarts, hasFired]).toEqual([1, false]);
  });
});

test("neither timers nor the archiver run while the listeners of a refused member close", () => {
  simulate({ size: 1, hasArchive: true }, async (cluster) => {
    await cluster.ready();
    const { member, disk, running } = cluster.leader;
    const events = [];
    const { archive, listeners } = running;
    const [listener] = listeners.client;
    const [abandon, stop] = [archive.abandon, listener.stop.bind(listener)];
    archive.abandon = () => abandon().then(() => events.push("archiver ended"));
    listener.stop = async () => {
      member.options.clock.setTimer(10, () => events.push("timer fired"));
      await stop();
      await cluster.stage.sleep(200);
      events.push("listener closed");
    };
    disk.refuse = (operation) => (operation === "write" ? "ENOSPC" : null);
    await cluster.put("refused", 10);
    disk.refuse = () => null;
    await cluster.until("a restart", () => cluster.restarts === 1);
    expect(events).toEqual(["archiver ended", "listener closed"]);
  });
});

test("the audit log is closed while a member waits for space, after a failed start, and at a stop", () => {
  const open = new Set();
  let written = "";
  const options = {
    // Each start reads this once.
    get audit() {
      const log = { prefix: "", users: [], methods: [], close: () => open.delete(log) };
      log.write = (lines) => {
        if (open.has(log)) written += utf8Text(lines);
      };
      open.add(log);
      return log;
    },
  };
  simulate({ size: 1, options }, async (cluster) => {
    await cluster.ready();
    expect(open.size).toBe(1);
    const [{ disk }] = cluster.instances;
    // Only the log's files are refused, so each trial of the disk succeeds, and each start fails.
    disk.refuse = (operation, path) =>
      operation === "write" && path.endsWith(".wal") ? "ENOSPC" : null;
    await cluster.put("refused", 10);
    await cluster.until("a closed log", () => open.size === 0);
    expect(written).toContain("refused");
    await cluster.until("three restarts", () => cluster.restarts >= 3);
    disk.refuse = () => null;
    await cluster.ready();
    expect(open.size).toBe(1);
    await cluster.stop();
    expect(open.size).toBe(0);
  });
});

test("a member can be stopped while it waits for space, and when its stop is refused space", () => {
  simulate({ size: 1 }, async (cluster) => {
    for (const writes of [true, false]) {
      await cluster.ready();
      await cluster.put(`key-${writes}`, 10);
      cluster.leader.disk.refuse = (operation) => (operation === "write" ? "ENOSPC" : null);
      if (writes)
        expect((await cluster.put("refused", 10)).message).toContain("disk space: write /data");
      await cluster.stop();
      cluster.start();
    }
    await cluster.ready();
    await cluster.check();
  });
});

test("--force-new-cluster applies to the first member that gets the space to start", () => {
  simulate({ size: 3 }, async (cluster) => {
    await cluster.ready();
    await cluster.stop();
    cluster.setup.flags = { "force-new-cluster": true };
    cluster.start();
    const [survivor, ...others] = cluster.instances;
    for (const other of others) other.kill();
    survivor.disk.refuse = (operation) => (operation === "write" ? "ENOSPC" : null);
    await cluster.until("a restart", () => cluster.restarts > 0);
    survivor.disk.refuse = () => null;
    await cluster.until("a write", async () => (await cluster.put("key", 10)) === null);
  });
});
