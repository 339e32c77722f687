import { describe, expect, mock, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { DiskRelief } from "./disk-relief.ts";
import { DiskState } from "./peer-disks.ts";
import { gettersOf } from "./testing/getters.ts";

/** Size of the database when it has only the free pages that it needs for its work. */
const COMPACT = 1000 + 512 * 1024;
const FREE_PAGES = { sizeBytes: COMPACT + 100 };

/** The log has `log` bytes in old segments. Peers have read `peer` of them, and the archive `archive`. */
function setup(given = {}) {
  const facts = {
    log: 0,
    peer: Infinity,
    archive: Infinity,
    volume: "both",
    sizeBytes: COMPACT,
    inUseBytes: 1000,
    pinnedBytes: 0,
    growthStepBytes: 50,
    inFlightBytes: 0,
    reclaimableBytes: 0,
    revision: 9,
    compactRevision: 5,
    openReadTransactions: 0,
    isCompacting: false,
    areCommitsHeld: false,
    mustKeepLog: false,
    isLeader: false,
    needsLaggingPeers: false,
    ...given,
  };
  const [actions, pending, transfers] = [[], [], new Set()];
  const begin = (action, done) => {
    actions.push(action);
    pending.push(done);
  };
  const volume = { roomBytes: -7 };
  const parts = gettersOf(facts, {
    account: gettersOf(facts),
    free: {
      log: facts.volume === "database" ? {} : volume,
      database: facts.volume === "log" ? {} : volume,
    },
    store: gettersOf(facts),
    database: gettersOf(facts, { transfers }),
    wal: { sizeBytes: 300, latestSegmentBytes: 260 },
    logTrimmer: gettersOf(facts, {
      held: () => [{ kind: "log" }],
      releasableBytes: (revoked) =>
        Math.min(
          ...["log", "peer", "archive"]
            .filter((name) => !revoked.includes(name))
            .map((name) => facts[name]),
        ),
      release: (revoked, done) => begin(["trim", ...revoked].join(" "), done),
    }),
    committer: { commit: (done) => done() },
    compactor: { hurry: () => actions.push("hurry") },
    defragmenter: { run: (done) => begin("defragment", done) },
    clock: new SimClock(),
    logger: new RecordingLogger(),
    onTrimmed: mock(),
  });
  const relief = new DiskRelief(parts);
  /** Returns the name of the state and the actions since the previous call. */
  const lack = (bytes, which = volume) => {
    const state = relief.relieve(which, bytes + volume.roomBytes);
    return [Object.keys(DiskState)[state], ...actions.splice(0)].join(", ");
  };
  const addTransfer = (holder, totalBytes = 0) =>
    transfers.add({
      holder,
      totalBytes,
      revoke: (reason) => actions.push(`end ${holder}: ${reason}`),
    });
  return { ...parts, facts, relief, lack, addTransfer, finish: () => pending.shift()() };
}

test.each([
  [{ log: 100, ...FREE_PAGES }, -1, "hasRoom"],
  [{}, 0, "full"],
  [{ inFlightBytes: 10 }, 9, "freeing"],
  [{ inFlightBytes: 10 }, 10, "full"],
  [{ sizeBytes: 1000, log: 100 }, 99, "freeing, trim"],
  [{ log: 100 }, 100, "full, trim"],
  [FREE_PAGES, 99, "freeing, defragment"],
  [FREE_PAGES, 100, "full"],
  [{ log: 30, ...FREE_PAGES }, 29, "freeing, trim"],
  [{ log: 30, ...FREE_PAGES }, 30, "freeing, defragment, trim"],
  [{ log: 30, peer: 0, ...FREE_PAGES }, 99, "freeing, defragment"],
  [{ log: 30, peer: 0, ...FREE_PAGES }, 100, "freeing, defragment, trim peer"],
  [{ openReadTransactions: 1, ...FREE_PAGES }, 0, "freeing"],
  [{ isCompacting: true, ...FREE_PAGES }, 0, "freeing, hurry"],
  [{ isCompacting: true }, 0, "freeing, hurry"],
  [{ areCommitsHeld: true }, 0, "freeing"],
  [{ volume: "log", isCompacting: true, ...FREE_PAGES }, 0, "full"],
  [{ volume: "database", log: 100 }, 0, "full"],
  [{ log: 100, peer: 20, archive: 50 }, 19, "freeing, trim"],
  [{ log: 100, peer: 20, archive: 50 }, 20, "freeing, trim peer"],
  [{ log: 100, peer: 20, archive: 50 }, 50, "freeing, trim peer archive"],
  [{ log: 100, peer: 50, archive: 20 }, 20, "freeing, trim archive"],
  [{ log: 100, peer: 20 }, 500, "full, trim peer"],
  [{ log: 100, peer: 20, isLeader: true }, 50, "freeing, trim peer"],
  [{ log: 100, peer: 20, needsLaggingPeers: true }, 50, "freeing, trim"],
  [{ reclaimableBytes: 80, log: 10 }, 89, "needsCompaction, trim"],
  [{ reclaimableBytes: 80, log: 10 }, 90, "full, trim"],
  [{ reclaimableBytes: 80, compactRevision: 9 }, 0, "full"],
  [{ reclaimableBytes: 80, pinnedBytes: 5 }, 5, "needsCompaction"],
  [{ reclaimableBytes: 80, pinnedBytes: 5, mustKeepLog: true }, 44, "full"],
  [{ reclaimableBytes: 80, pinnedBytes: 5, mustKeepLog: true }, 45, "needsCompaction"],
  [{ reclaimableBytes: 80, mustKeepLog: true, volume: "database" }, 0, "needsCompaction"],
])("with %j, a lack of %i bytes leads to: %s", (facts, bytes, outcome) => {
  expect(setup(facts).lack(bytes)).toBe(outcome);
});

describe("transfers", () => {
  test.each([
    ["transfer", { pinnedBytes: 51 }, 51, true],
    ["transfer", { pinnedBytes: 50 }, 51, false],
    ["transfer", { pinnedBytes: 51 }, 50, false],
    ["transfer", { needsLaggingPeers: true, ...FREE_PAGES }, 0, true],
    ["peer", { needsLaggingPeers: true, ...FREE_PAGES }, 0, false],
    ["peer", { log: 10, peer: 0 }, 0, true],
    ["peer", { log: 10, archive: 0 }, 0, false],
    ["transfer", { log: 10, peer: 0 }, 0, false],
  ])(
    "a %s with %j, during which the file grew by %i bytes, is ended: %p",
    (holder, facts, grownBytes, isEnded) => {
      const { lack, addTransfer } = setup(facts);
      addTransfer(holder, COMPACT - grownBytes);
      expect(lack(0).includes(`end ${holder}: the disk is almost full`)).toBe(isEnded);
    },
  );

  test("the operator sees who holds space, and who loses it", () => {
    const { relief, lack, addTransfer, logger } = setup({ log: 10, peer: 0, pinnedBytes: 8 });
    addTransfer("peer");
    const pages = Object.entries({ peer: 8, transfer: 0, archive: 0 }).map(([holder, bytes]) => ({
      kind: "pages",
      holder,
      bytes,
    }));
    expect(relief.held()).toEqual([{ kind: "log" }, ...pages]);
    lack(0);
    expect(logger.lines).toMatchObject([
      {
        message: expect.stringContaining("releasing log"),
        fields: { holders: ["peer"], bytes: 10 },
      },
      {
        message: expect.stringContaining("ending a transfer"),
        fields: { holder: "peer", "pinned-bytes": 8 },
      },
    ]);
  });
});

describe("trimming the log", () => {
  test("entries wait for a trim, whose space counts as being freed for a second", () => {
    const { relief, facts, wal, clock, lack, finish, onTrimmed, logger } = setup({ log: 40 });
    expect([lack(0), lack(0), relief.holdsEntries()]).toEqual(["freeing, trim", "freeing", true]);
    wal.sizeBytes -= 40;
    facts.log = 0;
    finish();
    expect([relief.holdsEntries(), onTrimmed.mock.calls.length, logger.lines]).toEqual([
      false,
      1,
      [],
    ]);
    clock.advance(999);
    expect([lack(39), lack(40), lack(0, { roomBytes: -7 })]).toEqual(["freeing", "full", "full"]);
    clock.advance(1);
    expect(lack(0)).toBe("full");
  });

  test.each([
    [0, 999, "freeing"],
    [0, 1000, "freeing, trim"],
    [1, 0, "freeing, trim"],
  ])("a trim that freed %i bytes is followed after %i ms by: %s", (bytes, ms, outcome) => {
    const { wal, clock, lack, finish } = setup({ log: 40 });
    lack(0);
    wal.sizeBytes -= bytes;
    finish();
    clock.advance(ms);
    expect(lack(0)).toBe(outcome);
  });

  test.each([
    [59_999, "freeing, trim archive"],
    [60_000, "freeing"],
  ])("a leader waits two seconds for the archive, at most once a minute (%i ms)", (ms, outcome) => {
    const { relief, facts, clock, lack, finish } = setup({ log: 40, isLeader: true });
    lack(0);
    finish();
    facts.archive = 0;
    lack(0);
    clock.advance(1999);
    expect([lack(0), relief.holdsEntries()]).toEqual(["freeing", true]);
    clock.advance(1);
    expect(lack(0)).toBe("freeing, trim archive");
    finish();
    expect(relief.holdsEntries()).toBe(false);
    clock.advance(ms);
    expect(lack(0)).toBe(outcome);
  });

  test("the wait for the archive ends when the log's own disk has room", () => {
    const { relief, lack } = setup({ log: 40, archive: 0, isLeader: true });
    lack(0);
    expect([lack(0, { roomBytes: 1 }), relief.holdsEntries()]).toEqual(["hasRoom", true]);
    expect([lack(-1), relief.holdsEntries()]).toEqual(["hasRoom", false]);
  });
});

describe("defragmenting", () => {
  test("pages that two runs could not return do not count until the next compaction", () => {
    const { facts, lack, finish } = setup(FREE_PAGES);
    expect([lack(0), lack(0)]).toEqual(["freeing, defragment", "freeing"]);
    finish();
    expect(lack(0)).toBe("freeing, defragment");
    finish();
    expect(lack(0)).toBe("full");
    facts.compactRevision++;
    expect(lack(0)).toBe("freeing, defragment");
  });

  test.each([
    { sizeBytes: COMPACT },
    { inUseBytes: 1100 },
    { pinnedBytes: 100 },
    { sizeBytes: COMPACT, inUseBytes: 0 },
  ])("a run that ends with %j is not repeated", (changes) => {
    const { facts, lack, finish } = setup(FREE_PAGES);
    lack(0);
    Object.assign(facts, changes);
    finish();
    expect(lack(0)).toBe("full");
  });
});
