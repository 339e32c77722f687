// A restored cluster that nobody promoted: when it keeps the current timeline from being chosen, and when not.

import { beforeEach, expect } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import {
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodePutRequest,
  ProtoWriter,
} from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { ENTRY_COMMAND, ENTRY_MEMBERSHIP } from "../../raft/index.ts";
import { CommandKind, encodeCommand, encodeMembershipEntry } from "../../state/machine/index.ts";
import { CURRENT, timelineObject } from "../format/names.ts";
import { promoteTimeline } from "../promotion/promote.ts";
import { rollBack } from "../promotion/rollback.ts";
import { restoreDatabase } from "../restore/restore-database.ts";
import { pruneTimeline, pruneTimelines } from "../retention/prune-archive.ts";
import { discardTimeline } from "../retention/removal.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivedLog, ArchivingMember } from "../testing/archived-log.ts";
import { chooseTimelines, timelineToContinue } from "./choose-timeline.ts";
import { recordVerdicts } from "./copies.ts";
import { readCatalog } from "./read-catalog.ts";
import { maySucceed } from "./succession.ts";
import { awaitingPromotion } from "./unpromoted.ts";

const { test } = long;

const OPERATOR = { id: "operator", host: "laptop", isSynced: false };

function command(kind, encode, request, requestId = 1) {
  const writer = new ProtoWriter();
  encode(writer, request);
  return encodeCommand(kind, 1, requestId, "", 0, writer.finish());
}

const put = (lease = 0n) =>
  command(CommandKind.put, encodePutRequest, { key: utf8("k"), value: utf8("v"), lease });
const rejectedPut = () => put(99n);
const grant = () => command(CommandKind.leaseGrant, encodeLeaseGrantRequest, { ID: 1n, TTL: 60 });
const revoke = (requestId) =>
  command(CommandKind.leaseRevoke, encodeLeaseRevokeRequest, { ID: 1n }, requestId);
const expiry = () => revoke(0);

let fixture: ArchiveFixture;
let production: Cluster;

class Cluster {
  readonly log = new ArchivedLog(fixture.store, fixture.clock);
  member: ArchivingMember;

  constructor(readonly term: number) {}

  static async start(term: number, ...earlier: Uint8Array[]) {
    const cluster = new Cluster(term);
    cluster.member = new ArchivingMember(cluster.log);
    Object.assign(cluster.member, { isLeading: true, isAloneInCluster: true });
    await cluster.apply(EMPTY_BYTES, ...earlier);
    return cluster;
  }

  get timeline() {
    return this.member.epoch!.timeline;
  }

  async apply(...commands: Uint8Array[]) {
    const { log, term } = this;
    for (const data of commands) {
      log.apply({ index: log.entries.length + 1, term, kind: ENTRY_COMMAND, data });
    }
    this.member.appliedIndex = log.entries.length;
    await log.advance(3000);
  }
}

/** Returns what a restore and a member without data do, which must be the same. */
async function outcome() {
  const { files } = fixture.log;
  const run = (choose) => {
    let result = "chosen";
    return choose(() => {
      result = "warned";
    }).then(
      () => result,
      ({ message }) => (message.includes("timeline is ambiguous") ? "refused" : message),
    );
  };
  const restore = await run((warn) => chooseTimelines(files, { kind: "newest" }, warn));
  expect(await run((warn) => timelineToContinue(files, 5n, warn))).toBe(restore);
  return restore;
}

async function removeLog({ timeline }: Cluster) {
  const { logs } = await fixture.log.files.listing(timeline);
  for (const { name } of logs.slice(0, -1)) fixture.store.objects.delete(name);
}

beforeEach(async () => {
  fixture = new ArchiveFixture();
  production = await Cluster.start(1);
  await production.apply(grant(), put(1n));
});

test("a copy that clients have not changed is ignored", async () => {
  const copy = await Cluster.start(7);
  await copy.apply(EMPTY_BYTES, expiry());
  expect(await outcome()).toBe("chosen");
  await copy.apply(EMPTY_BYTES);
  await recordVerdicts(fixture.log.files);
  await removeLog(copy);
  expect(await outcome()).toBe("chosen");
});

test.each([
  ["a put", put],
  ["a revocation", () => revoke(1)],
])("%s on a copy counts, also from before its timeline began", async (_, change) => {
  const copy = await Cluster.start(7);
  await copy.apply(change());
  expect(await outcome()).toBe("refused");
  await promoteTimeline(fixture.log.files, OPERATOR, production.timeline);
  expect(await outcome()).toBe("chosen");
  await Cluster.start(8, change());
  expect(await outcome()).toBe("refused");
});

test("a restored cluster notices within seconds that it was promoted", async () => {
  const copy = await Cluster.start(7, put());
  await copy.log.advance(40_000);
  expect(copy.member.archiver.isCurrent()).toBe(false);
  await promoteTimeline(fixture.log.files, OPERATOR, copy.timeline);
  await copy.log.advance(4000);
  expect(copy.member.archiver.isCurrent()).toBe(true);
});

test("a promotion settles the changes so far, and no later ones", async () => {
  const copy = await Cluster.start(7, put());
  await promoteTimeline(fixture.log.files, OPERATOR, production.timeline);
  await copy.apply(EMPTY_BYTES);
  expect(await outcome()).toBe("chosen");
  await copy.apply(put());
  expect(await outcome()).toBe("refused");
});

test("only a write that takes effect on the current timeline supersedes a copy", async () => {
  const copy = await Cluster.start(7, put());
  await production.apply(EMPTY_BYTES, rejectedPut());
  await production.apply(expiry(), rejectedPut());
  expect(await outcome()).toBe("refused");
  await production.apply(put());
  expect(await outcome()).toBe("warned");
  await copy.apply(put());
  expect(await outcome()).toBe("refused");
});

test("merging the log of a copy does not make its changes look recent", async () => {
  const copy = await Cluster.start(7);
  for (let i = 0; i < 8; i++) await copy.apply(put());
  await production.apply(put());
  const mergedAfterMs = fixture.clock.wallMs();
  for (let i = 0; i < 40; i++) await copy.apply(EMPTY_BYTES);
  const { logs, merged } = await fixture.log.files.listing(copy.timeline);
  expect(merged.at(0).modifiedMs).toBeGreaterThan(mergedAfterMs);
  expect(logs[0].first).toBeGreaterThan(10);
  expect(await outcome()).toBe("warned");
});

test("a clock that is ahead does not supersede a copy", async () => {
  const { wallMs } = fixture.clock;
  fixture.clock.wallMs = () => wallMs.call(fixture.clock) + 60_000;
  await production.apply(put());
  fixture.clock.wallMs = wallMs;
  await Cluster.start(7, put());
  expect(await outcome()).toBe("refused");
});

test.each([
  ["refused", rejectedPut],
  ["warned", put],
])("pruning the current timeline leaves a copy %s", async (expected, write) => {
  await Cluster.start(7, put());
  await production.apply(write());
  await production.apply(EMPTY_BYTES);
  await recordVerdicts(fixture.log.files);
  await removeLog(production);
  expect(await outcome()).toBe(expected);
});

test.each(["parts", "logs"])("a timeline with corrupt %s is not promoted", async (kind) => {
  const copy = await Cluster.start(7);
  for (let i = 0; i < 3; i++) await copy.apply(put());
  const { parts, logs, merged } = await fixture.log.files.listing(copy.timeline);
  for (const { name } of kind === "parts" ? parts : [logs[1], ...merged]) {
    const bytes = fixture.store.objects.get(name)!;
    bytes[Math.floor(bytes.length / 2)] ^= 1;
  }
  const promotion = promoteTimeline(fixture.log.files, OPERATOR, copy.timeline);
  await expect(promotion).rejects.toThrow("cannot be restored");
});

test("a revision that lags behind an expired lease does not supersede a copy", async () => {
  await Cluster.start(7, put());
  // With --archive-sync, an entry is applied only after its object is stored.
  const { member } = production;
  const stale = member.applied();
  member.applied = () => stale;
  await production.apply(expiry());
  delete member.applied;
  await production.apply(rejectedPut());
  expect(await outcome()).toBe("refused");
});

test("a rollback is refused while clients may be using a copy", async () => {
  await Cluster.start(7, put());
  const options = { moment: { kind: "entry", index: 2 }, timeline: "" };
  await expect(rollBack(fixture.log.files, OPERATOR, options)).rejects.toThrow(
    /timeline is ambiguous.*first promote the timeline that production writes/,
  );
});

test("the timeline of a rollback counts as a copy once a member has written to it", async () => {
  const { files } = fixture.log;
  // The store has gone back to before the rollback, so the timeline is not marked as current.
  const { timeline } = await Cluster.start(7, put());
  const begun = await files.timeline(timeline);
  fixture.store.objects.delete(timelineObject(timeline));
  await files.createTimeline(timeline, { ...begun, origin: "rollback", creator: "member" });
  expect(await outcome()).toBe("refused");
});

function addVoter(id: bigint) {
  const member = {
    id,
    peerUrls: [`http://m${id}:2380`],
    name: "",
    clientUrls: [],
    isLearner: false,
  };
  const { log } = production;
  const data = encodeMembershipEntry({
    change: "add-voter",
    member,
    learnersMax: 1,
    origin: 0,
    requestId: 0,
  });
  log.apply({ index: log.entries.length + 1, term: 1, kind: ENTRY_MEMBERSHIP, data });
  return production.apply();
}

test.each([
  ["the cluster's membership", () => addVoter(2n)],
  [
    "the current timeline",
    async () => promoteTimeline(fixture.log.files, OPERATOR, (await Cluster.start(7)).timeline),
  ],
])("a rollback fails if %s changes while it runs", async (subject, change) => {
  await addVoter(1n);
  const { store } = fixture;
  const create = store.create.bind(store);
  store.create = async (name, bytes) => {
    if (name.includes("/base/")) {
      store.create = create;
      await change();
    }
    return create(name, bytes);
  };
  const moment = { kind: "entry", index: 4 };
  const options = { disk: new FaultDisk(), path: "db", moment, timeline: "", onProgress: () => {} };
  await expect(rollBack(fixture.log.files, OPERATOR, options)).rejects.toThrow(
    `${subject} changed`,
  );
});

test("an archive inside the timelines of another one is not a timeline", async () => {
  fixture.store.objects.set(timelineObject("current/0000000000000001"), EMPTY_BYTES);
  expect(await fixture.log.files.timelines()).toEqual([production.timeline]);
});

/** Removes what release 0.2.0 did not write: the current timeline, and the origins of timelines. */
async function forgetOrigins() {
  const { files } = fixture.log;
  for (const { name } of await fixture.store.list(CURRENT)) fixture.store.objects.delete(name);
  for (const timeline of await files.timelines()) {
    const begun = await files.timeline(timeline);
    fixture.store.objects.delete(timelineObject(timeline));
    await files.createTimeline(timeline, { ...begun, origin: "unknown" });
  }
}

test("a restore does not choose between the timelines of release 0.2.0", async () => {
  const { files } = fixture.log;
  const beforeCopy = { kind: "time", wallMs: fixture.clock.wallMs() - 1000 };
  await Cluster.start(7, put());
  await forgetOrigins();
  await expect(chooseTimelines(files, { kind: "newest" })).rejects.toThrow("timeline is ambiguous");
  expect((await chooseTimelines(files, beforeCopy)).timelines).toContain(production.timeline);
});

test("only the first timeline of release 0.2.0 becomes current without a promotion", async () => {
  const copy = await Cluster.start(7, put());
  await forgetOrigins();
  const mayBecomeCurrent = ({ timeline }) =>
    maySucceed(fixture.log.files, { timeline, begun: null, wasCurrent: false }, null, null);
  expect(await mayBecomeCurrent(copy)).toBe(false);
  expect(await mayBecomeCurrent(production)).toBe(true);
});

test("a revision that only a replaced timeline had is not restored from another one", async () => {
  const { files } = fixture.log;
  const copy = await Cluster.start(7, put(), put(), put());
  await promoteTimeline(files, OPERATOR, copy.timeline);
  await promoteTimeline(files, OPERATOR, production.timeline);
  const restoring = fixture.restore({ kind: "revision", revision: 4 });
  await expect(restoring).rejects.toThrow(`may belong to ${copy.timeline}`);
});

/** Starts a cluster that reuses production's revisions, and whose timeline begins only at revision 5. */
async function startRecovery() {
  const recovery = new Cluster(7);
  recovery.member = new ArchivingMember(recovery.log);
  await recovery.apply(EMPTY_BYTES, put(), put(), put(), put());
  Object.assign(recovery.member, { isLeading: true, isAloneInCluster: true, trimmedIndex: 4 });
  await recovery.apply(EMPTY_BYTES);
  return recovery;
}

test.each([
  { kind: "revision", revision: 2 },
  { kind: "entry", index: 3 },
])(
  "a number that a recovery reused is not restored from the timeline before: %j",
  async (moment) => {
    const { files } = fixture.log;
    const recovery = await startRecovery();
    await promoteTimeline(files, OPERATOR, recovery.timeline);
    await expect(chooseTimelines(files, moment)).rejects.toThrow(
      `pass --timeline ${production.timeline}`,
    );
    const { timelines } = await chooseTimelines(files, { kind: "revision", revision: 5 });
    expect(timelines).toEqual([recovery.timeline]);
  },
);

test("a revision that an unpromoted recovery reused is ambiguous", async () => {
  const recovery = await startRecovery();
  await recovery.apply(put());
  const choosing = chooseTimelines(fixture.log.files, { kind: "revision", revision: 2 });
  await expect(choosing).rejects.toThrow(recovery.timeline);
});

test("a time after a clean shutdown is restored with a warning, because the member may have restarted", async () => {
  await Promise.all([production.member.archiver.stop(0), fixture.log.advance(5000)]);
  const moment = { kind: "time", wallMs: fixture.clock.wallMs() };
  const options = { disk: new FaultDisk(), path: "db", moment, timeline: "", onProgress: () => {} };
  const { caveat } = await restoreDatabase(fixture.log.files, options);
  expect(caveat).toContain("if it has restarted since");
});

test("the name of a pruned timeline is not used again", async () => {
  const { files } = fixture.log;
  const drill = await Cluster.start(7);
  await promoteTimeline(files, OPERATOR, drill.timeline);
  await promoteTimeline(files, OPERATOR, production.timeline);
  await Promise.all([drill.member.archiver.stop(0), fixture.log.advance(1000)]);
  await discardTimeline(files, drill.timeline);
  const recovery = await Cluster.start(8, put());
  await recovery.apply(put());
  expect(recovery.timeline).not.toBe(drill.timeline);
  expect(recovery.member.takenOver).toBeNull();
});

test("a time at which a removed timeline was current is not taken from another one", async () => {
  const { files } = fixture.log;
  const drill = await Cluster.start(7, put());
  await promoteTimeline(files, OPERATOR, drill.timeline);
  await drill.apply(put());
  const moment = { kind: "time", wallMs: fixture.clock.wallMs() };
  await Promise.all([drill.member.archiver.stop(0), fixture.log.advance(3000)]);
  await promoteTimeline(files, OPERATOR, production.timeline);
  await discardTimeline(files, drill.timeline);
  await expect(chooseTimelines(files, moment)).rejects.toThrow(
    `${drill.timeline} was current, but has been removed`,
  );
});

test("a time at which an unpromoted recovery served is not taken from the timeline before", async () => {
  const { files } = fixture.log;
  const recovery = await Cluster.start(7, put());
  const moment = { kind: "time", wallMs: fixture.clock.wallMs() };
  await recovery.apply(EMPTY_BYTES);
  await promoteTimeline(files, OPERATOR, (await Cluster.start(8)).timeline);
  expect(await outcome()).toBe("chosen");
  await expect(chooseTimelines(files, moment)).rejects.toThrow(recovery.timeline);
});

test.each([false, true])(
  "a named timeline is removed only if the current one is intact (corrupt: %p)",
  async (isCorrupt) => {
    const { files } = fixture.log;
    const recovery = await Cluster.start(7, put());
    await promoteTimeline(files, OPERATOR, recovery.timeline);
    await Promise.all([production.member.archiver.stop(0), fixture.log.advance(3000)]);
    const [{ name }] = (await files.listing(recovery.timeline)).parts;
    if (isCorrupt) fixture.store.objects.get(name)[60] ^= 1;
    const warnings = [];
    await pruneTimeline(files, production.timeline, fixture.clock.wallMs(), (text) =>
      warnings.push(text),
    );
    expect((await files.timelines()).includes(production.timeline)).toBe(isCorrupt);
    expect(warnings).toEqual(isCorrupt ? [expect.stringContaining(name)] : []);
  },
);

test("a rollback that fails does not remove its timeline if somebody has promoted it", async () => {
  await addVoter(1n);
  const { store, log } = fixture;
  const create = store.create.bind(store);
  store.create = async (name, bytes) => {
    const isCreated = await create(name, bytes);
    if (name.includes("-0002/log/")) {
      store.create = create;
      await promoteTimeline(log.files, OPERATOR, name.split("/")[0]);
    }
    return isCreated;
  };
  const moment = { kind: "entry", index: 4 };
  const options = { disk: new FaultDisk(), path: "db", moment, timeline: "", onProgress: () => {} };
  await expect(rollBack(log.files, OPERATOR, options)).rejects.toThrow("current timeline changed");
  expect(await log.files.timelines()).toHaveLength(2);
});

test("pruning does not promote a copy that has outlived a stopped cluster", async () => {
  const { files } = fixture.log;
  await Promise.all([production.member.archiver.stop(0), fixture.log.advance(5000)]);
  const log = new ArchivedLog(fixture.store, fixture.clock);
  const options = { isLeading: true, isAloneInCluster: true, clusterId: 6n };
  const copy = Object.assign(new Cluster(7), {
    log,
    member: Object.assign(new ArchivingMember(log), options),
  });
  for (let i = 0; i < 5; i++) await copy.apply(put());
  await pruneTimelines(files, fixture.clock.wallMs() - 5000);
  const catalog = await readCatalog(files);
  expect(catalog.names).toEqual([production.timeline, copy.timeline]);
  expect(catalog.switches.map(({ timeline }) => timeline)).toEqual([production.timeline]);
  expect(awaitingPromotion(catalog)).toEqual([copy.timeline]);
});

test.each([true, false])(
  "a newer timeline without a base causes a warning (a timeline is current: %p)",
  async (isMarked) => {
    const { files } = fixture.log;
    const beforeCopy = { kind: "time", wallMs: fixture.clock.wallMs() - 1000 };
    const copy = await Cluster.start(7, put());
    if (!isMarked) await forgetOrigins();
    for (const { name } of (await files.listing(copy.timeline)).bases)
      fixture.store.objects.delete(name);
    const warningsAt = async (moment) => {
      const warnings = [];
      const { timelines } = await chooseTimelines(files, moment, (text) => warnings.push(text));
      expect(timelines).toEqual([production.timeline]);
      return warnings;
    };
    for (const moment of [{ kind: "newest" }, { kind: "time", wallMs: fixture.clock.wallMs() }]) {
      expect(await warningsAt(moment)).toEqual([expect.stringContaining(copy.timeline)]);
    }
    expect(await warningsAt(beforeCopy)).toEqual([]);
    if (isMarked) expect(await outcome()).toBe("warned");
  },
);
