/** A full cluster can be emptied, and optional data gives way before that. No member may be refused essential space. */
import { expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { errDiskFull } from "../../../src/server/quotas/waiting-writes.ts";
import { long } from "../../support/marks.ts";
import { ALL_KEYS, MIB, SETUPS, simulate } from "./cluster.ts";

const { test } = long;

const COMPACTS = { "compact-when-full": true };
const SMALL_QUOTA = { "compact-when-full": true, "quota-backend-bytes": 4 * MIB };

/** The order of the keys is not that of their leases. */
async function putSessions(cluster, count) {
  for (let first = 0; first < count; first += 2000) {
    const success = Array.from({ length: 2000 }, (_, i) => ({
      request_put: { key: utf8(`session/${((first + i) * 7919) % count}`), ttl_ms: 3_600_000 },
    }));
    expect((await cluster.send("txn", { success })).error).toBeNull();
  }
}

/** Writes through all members at once, until they reject everything. */
async function fill(cluster) {
  for (let round = 0; ; round++) {
    const puts = cluster.instances.flatMap((each) =>
      [1, 2, 3].map((i) => cluster.put(`${each.name}/${round}/${i}`, i * 150_000, each)),
    );
    const errors = (await Promise.all(puts)).filter(Boolean);
    for (const error of errors) expect(error.message).toBe(errDiskFull.message);
    if (errors.length === puts.length) return;
  }
}

async function overwrite(cluster, count) {
  for (let i = 0; i < count; i++) {
    await cluster.until("a leader", () => cluster.leader);
    expect(await cluster.put("key", 400_000)).toBeNull();
    await cluster.stage.sleep(20);
  }
}

async function empty(cluster) {
  const { header, error } = await cluster.send("deleteRange", ALL_KEYS);
  expect(error).toBeNull();
  cluster.acknowledged.clear();
  if (cluster.setup.flags?.["compact-when-full"]) return;
  expect((await cluster.send("compact", { revision: header.revision })).error).toBeNull();
}

async function restart(cluster) {
  await cluster.stop();
  cluster.start();
  await cluster.ready();
}

/** Lets another program take all free space of a member. */
function crowd({ disk }) {
  Object.assign(disk.limits, { data: disk.usedBytes("/data"), log: disk.usedBytes("/log") });
}

const fullDisk = ({ member }) => member.api.health.fullDisk();

function fillAndEmpty(setup, sessions) {
  simulate(setup, async (cluster) => {
    await cluster.ready();
    await putSessions(cluster, sessions);
    await fill(cluster);
    await cluster.until("the report", () => cluster.instances.every(fullDisk));
    await restart(cluster);
    await cluster.check();
    await empty(cluster);
    for (let i = 0; i < 10; i++) expect(await cluster.put(`again/${i}`, 300_000)).toBeNull();
    await cluster.check();
    expect([cluster.restarts, cluster.instances.filter(fullDisk).length]).toEqual([0, 0]);
  });
}

test("three members whose disks fill together can be emptied", () => {
  fillAndEmpty({ size: 3, diskMib: 14 }, 0);
});

test.each(SETUPS)("fill, restart, read, delete and write: %j", (setup) => {
  for (const flags of [{}, COMPACTS]) fillAndEmpty({ ...setup, flags }, 2000);
});

test("the reserve covers one request that deletes very many keys with a TTL", () => {
  fillAndEmpty({ size: 1, diskMib: 64 }, 80_000);
});

test("the reserve covers the expiry of very many keys that share a deadline", () => {
  simulate({ size: 1, diskMib: 44, flags: COMPACTS }, async (cluster) => {
    await cluster.ready();
    const { ID: lease } = await cluster.send("leaseGrant", { TTL: 300, has_deadline: true });
    for (let first = 0; first < 150_000; first += 5000) {
      const success = Array.from({ length: 5000 }, (_, i) => ({
        request_put: { key: utf8(`session/${first + i}`), lease },
      }));
      if ((await cluster.send("txn", { success })).error !== null) break;
    }
    await fill(cluster);
    const { store } = cluster.leader.member.state;
    expect(store.keyCount()).toBeGreaterThan(100_000);
    await cluster.stage.sleep(310_000);
    expect([cluster.restarts, store.keyCount() < 1000]).toEqual([0, true]);
    await cluster.check();
  });
});

test.each(SETUPS)("keys can be deleted after another program has filled the disks: %j", (setup) => {
  simulate({ ...setup, diskMib: 40 }, async (cluster) => {
    await cluster.ready();
    await putSessions(cluster, 2000);
    await overwrite(cluster, 12);
    await cluster.stage.sleep(2000);
    for (const each of cluster.instances) crowd(each);
    await fill(cluster);
    await restart(cluster);
    await empty(cluster);
    await cluster.stage.sleep(3000);
    for (const { disk } of cluster.instances) disk.limits.log += 4 * MIB;
    await cluster.until("room", () => !cluster.instances.some(fullDisk));
    await overwrite(cluster, 3);
    expect(cluster.restarts).toBe(0);
  });
});

test("a full leader hands over, the majority continues, and the member returns with its space", () => {
  simulate({ size: 3, diskMib: 100 }, async (cluster) => {
    await cluster.ready();
    const { leader } = cluster;
    crowd(leader);
    await cluster.until("another leader", () => cluster.leader && cluster.leader !== leader);
    expect(cluster.instances.filter(fullDisk)).toHaveLength(1);
    await overwrite(cluster, 40);
    await cluster.until("the refusal", () => cluster.restarts > 0);
    leader.disk.limits.data = 100 * MIB;
    await cluster.ready();
    await cluster.check();
  });
});

test("members with room reject writes if their quorum needs a full member", () => {
  simulate({ size: 3, diskMib: 100 }, async (cluster) => {
    await cluster.ready();
    const [full, down] = cluster.followers;
    await cluster.stop([down]);
    crowd(full);
    await cluster.until("the report", () => fullDisk(cluster.leader));
    expect(await cluster.put("key", 1)).toBe(errDiskFull);
    await empty(cluster);
    cluster.start();
    await cluster.ready();
    await overwrite(cluster, 1);
  });
});

test.each(SETUPS)(
  "the log of an archive and the pages of a slow transfer give way: %j",
  (setup) => {
    simulate({ ...setup, flags: SMALL_QUOTA }, async (cluster) => {
      await cluster.ready();
      for (const { member } of cluster.instances)
        member.openFeed().keepFor({ neededAfter: () => 0 });
      const { database } = cluster.leader.member.state.storage;
      const transfer = database.openSnapshot("peer");
      for (let i = 0; i < 70; i++) {
        transfer.reads++;
        await overwrite(cluster, 1);
      }
      expect([cluster.restarts, database.transfers.size]).toEqual([0, 0]);
      await cluster.check();
    });
  },
);

test("a full member that has missed the deletion receives the emptied database", () => {
  simulate(
    { size: 3, flags: { "snapshot-catchup-entries": 1, "snapshot-count": 1 } },
    async (cluster) => {
      await cluster.ready();
      await fill(cluster);
      await cluster.stop([cluster.followers[0]]);
      await empty(cluster);
      await overwrite(cluster, 3);
      await cluster.stage.sleep(5000);
      cluster.start();
      await cluster.ready();
      await cluster.check();
    },
  );
});

test.each([1, 3])(
  "%d members serve while their archive is read-only, and then begin a timeline",
  (size) => {
    simulate({ size, hasArchive: true, diskMib: 20, flags: SMALL_QUOTA }, async (cluster) => {
      const { bucket, stage } = cluster;
      await cluster.ready();
      await stage.sleep(5000);
      bucket.traps.add((_, request) =>
        request.startsWith("create") ? { delayMs: 5, outcome: "rejected" } : null,
      );
      bucket.traps.delete = () => false;
      for (let i = 0; i < 30; i++) {
        await overwrite(cluster, 3);
        await stage.sleep(6000);
      }
      bucket.heal();
      await cluster.until(
        "a new timeline",
        async () => (await bucket.files.timelines()).length > 1,
      );
      expect(cluster.restarts).toBe(0);
    });
  },
);

test("a transfer continues on a full member", () => {
  simulate({ size: 1 }, async (cluster) => {
    await cluster.ready();
    await fill(cluster);
    const { database } = cluster.leader.member.state.storage;
    database.openSnapshot();
    await cluster.stage.sleep(60_000);
    expect([await cluster.put("key", 1), database.transfers.size]).toEqual([errDiskFull, 1]);
  });
});

test("a transfer that the quorum needs continues, and is revoked once the quorum can do without it", () => {
  simulate({ size: 3, diskMib: 60, flags: SMALL_QUOTA }, async (cluster) => {
    await cluster.ready();
    const { leader } = cluster;
    const { database } = leader.member.state.storage;
    database.openSnapshot("peer");
    await overwrite(cluster, 20);
    const { raft } = leader.member.node;
    raft.matchOf = () => 0;
    for (let i = 0; i < 4; i++) {
      crowd(leader);
      await cluster.stage.sleep(2000);
    }
    expect(database.transfers.size).toBe(1);
    delete raft.matchOf;
    await cluster.until("the revocation", () => database.transfers.size === 0);
  });
});

test.each(["max-wals", "archive"])("log that must be kept for %s costs no history", (holder) => {
  const flags = { "compact-when-full": true, "max-wals": holder === "archive" ? 5 : 0 };
  simulate({ size: 1, flags }, async (cluster) => {
    await cluster.ready();
    const { member } = cluster.leader;
    let after = 0;
    if (holder === "archive") member.openFeed().keepFor({ neededAfter: () => after }, true);
    await overwrite(cluster, 10);
    // The branch that is not taken grows only the log.
    const failure = [{ request_put: { key: utf8("key"), value: new Uint8Array(400_000) } }];
    await cluster.until(
      "the rejection",
      async () => (await cluster.send("txn", { failure })).error === errDiskFull,
    );
    expect(member.state.store.compactRevision()).toBe(-1);
    expect(member.edge.sample().held.filter(({ bytes }) => bytes > 8 * MIB)).toMatchObject([
      { kind: "log", holder },
    ]);
    if (holder !== "archive") return;
    after = Infinity;
    await cluster.until(
      "the release without a write",
      () => member.state.storage.wal.sizeBytes < 4 * MIB,
    );
  });
});
