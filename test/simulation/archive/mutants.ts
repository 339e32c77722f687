/** Faults of the archive, each made by a few exact edits. The simulation, or the test that is named, must find each. */
import type { Edit } from "../../../src/io/testing/changed-source.ts";
import type { Incident, NamedTest } from "../mutants/incidents.ts";
import type { Mode } from "./profile.ts";

function edit(file: string, from: string, to: string): Edit {
  return { file, from, to };
}

function testIn(file: string, name: string): NamedTest {
  return { file: `test/simulation/archive/${file}.test.ts`, name };
}

/** Returns an edit that makes a function throw before the line `from`, if a condition holds. */
function throwBefore(file: string, from: string, error: string, condition = "true"): Edit {
  return edit(file, from, `if (${condition}) throw ${error}; ${from}`);
}

const AMBIGUOUS = "new AmbiguousTimeline([])";
const CHOICE = "const current = catalog.switches[0]?.timeline;";

const MUTANTS: readonly [name: string, finder: Mode | NamedTest, ...edits: Edit[]][] = [
  [
    "the time of a synced write is archived only with the next write",
    "synced",
    edit(
      "archive/writer/timeline-writer.ts",
      "marks.between(position.last.index, last.index)",
      "[{ wallMs: archive.clock.wallMs(), index: position.last.index, revision: 0 }]",
    ),
  ],
  [
    "writes get their time only when the store accepts them",
    "backup",
    edit(
      "archive/writer/mark-sampler.ts",
      "SAMPLE_MS = TIME_PRECISION_MS / 2",
      "SAMPLE_MS = 30_000",
    ),
    edit(
      "archive/writer/timeline-writer.ts",
      "const isLate = !isExact &&",
      "const isLate = false &&",
    ),
  ],
  [
    "a takeover that lands on the name of a removed object counts",
    "synced",
    edit(
      "archive/timeline/begin-epoch.ts",
      "if ((newestFile(listing)?.last ?? 0) > epoch) return null;",
      "",
    ),
    edit("archive/writer/maintenance.ts", "this.#deps.onOvertaken();", ";"),
  ],
  [
    "a cloned disk that finds foreign objects begins a timeline of its own",
    "synced",
    edit(
      "archive/writer/timeline-writer.ts",
      "if (source.isAlone()) throw new TakenOver(null, !this.isOwner);",
      "",
    ),
  ],
  [
    "an empty member continues the latest timeline, even that of a copy",
    "synced",
    edit(
      "archive/catalog/own-timeline.ts",
      "const current = switches[0]?.timeline || undefined;",
      "if (own.length > 0) return own.at(-1)!; const current = undefined;",
    ),
  ],
  [
    "the retention of a copy applies to production",
    "synced",
    edit(
      "archive/retention/retention.ts",
      "if (!isReplaced && !isAncestor && !isCopy) return [];",
      "",
    ),
  ],
  [
    "three empty members start an empty cluster over a full archive",
    "cluster",
    edit("member/data/plan-start.ts", "if (timelines.length === 0)", "if (true)"),
  ],
  [
    "a restart makes a member forget that it was forced to form a new cluster",
    "cluster",
    edit(
      "member/archive/attach-archiver.ts",
      "mustFork: markers.isForkPending,",
      "mustFork: start.mustFork === true,",
    ),
  ],
  [
    "a stop reports success although writes are not archived",
    "backup",
    edit("archive/writer/archiver.ts", "return this.loss();", "return null;"),
  ],
  [
    "a replaced instance serves reads and renews leases",
    "synced",
    edit(
      "server/replication/reads.ts",
      "this.#options.fence?.isOpen(arrivedMs) === false",
      "false",
    ),
  ],
  [
    "a successor does not wait out the ownership lease",
    "synced",
    edit("archive/timeline/begin-epoch.ts", "LEASE_MARGIN = 1.1", "LEASE_MARGIN = 0"),
  ],
  [
    "the retention trusts the member's clock",
    "backup",
    edit(
      "archive/retention/pruning.ts",
      "return modifiedMs <= this.#storeNowMs - this.#retentionMs;",
      "return true;",
    ),
    edit("archive/retention/periodic-pruner.ts", "Math.abs(jumpMs) > CLOCK_SKEW_MS_MAX", "false"),
  ],
  [
    "a backward step of the clock is not recorded",
    "synced",
    edit(
      "archive/timeline/clock-steps.ts",
      "await archive.store.create(clockStepName(timeline, index, fromMs, toMs), EMPTY_BYTES);",
      "",
    ),
  ],
  [
    "the archive is audited by traffic only, so that an emptied one is not noticed",
    "synced",
    edit(
      "archive/writer/archiver.ts",
      "onSurprise: () => this.#maintenance.requestAudit(),",
      "onSurprise: () => {},",
    ),
    edit(
      "archive/writer/maintenance.ts",
      "findMissing(listing, newest",
      "this.isRestorable ? this.#corruption : findMissing(listing, newest",
    ),
  ],
  [
    "a busy instance does not yield to a takeover",
    "synced",
    edit("archive/timeline/begin-epoch.ts", "await store.create(request, EMPTY_BYTES);", ""),
  ],
  [
    "one rejected request ends a start",
    "synced",
    edit(
      "io/retrying-store.ts",
      "if (!(error instanceof ObjectStoreError && error.isTransient)) {",
      "if (true) {",
    ),
    edit("member/data/take-over.ts", "RETRY_FOR_MS = 30_000", "RETRY_FOR_MS = 0"),
  ],
  [
    "one unanswered request stalls synced writes",
    "synced",
    edit("io/retrying-store.ts", "HEDGE_MS = 2000", "HEDGE_MS = 60_000"),
  ],
  [
    "synced writes are acknowledged before the first base is stored",
    "synced",
    edit(
      "archive/writer/fence.ts",
      "if (!instance.isSynced || !source.isAlone()) return false;",
      "return false;",
    ),
  ],
  [
    "a promotion does not wait out the old owner's lease",
    testIn("lifecycle", "a replaced member serves no read once the promotion has returned"),
    edit("archive/promotion/promote.ts", "if (leaseMs > 0) await", "if (false) await"),
  ],
  [
    "a stopping follower does not check that the timeline has a base",
    testIn("lifecycle", "a follower that stops reports a timeline without a base"),
    edit("archive/writer/archiver-parts.ts", "isBaseSeen = false;", "isBaseSeen = true;"),
  ],
  [
    "leases start again after the cluster was scaled to zero",
    "synced",
    edit("member/archive/attach-archiver.ts", "feed.shortenLeases(start.idleMs ?? 0);", ""),
  ],
  [
    "the retention skips the timeline that a cluster was restored from",
    "synced",
    edit(
      "archive/retention/retention.ts",
      "const isReplaced = at > 0 && isCurrent;",
      "const isReplaced = false;",
    ),
  ],
  [
    "a cold start reads every small log object",
    "synced",
    edit("archive/retention/retention.ts", "if (!isSingle(files[start]!)) continue;", "continue;"),
  ],
  [
    "a start compares only the length of its log with the archive",
    testIn("lifecycle", "a cloned disk whose log has diverged is restored"),
    edit("member/archive/compare-log.ts", "isSameEntry(tools, entry, archived)", "true"),
  ],
  [
    "a stop during an upload skips its audit",
    testIn("lifecycle", "a stop notices an archive that was emptied during an upload"),
    edit(
      "archive/writer/stop-progress.ts",
      "return isAuditedSince(maintenance, stop) && (",
      "return (isAuditedSince(maintenance, stop) || (state.isSealed && maintenance.isRestorable === true)) && (",
    ),
  ],
  [
    "the audit of a stop waits for pruning",
    testIn(
      "lifecycle",
      "a stop is audited and recorded while the retention is removing a timeline",
    ),
    edit(
      "archive/writer/maintenance.ts",
      "(isStopping || this.#pruning === null)",
      "this.#pruning === null",
    ),
  ],
  [
    "an embedded member trusts the expiry times on a copied disk",
    testIn("lifecycle", "an embedded member on a copied disk honors the renewals since the copy"),
    edit("archive/writer/timeline-writer.ts", "acquired.previous.leaseMs > 0", "false"),
  ],
  [
    "a current timeline without data is never replaced",
    testIn("lifecycle", "a member replaces a current timeline of which only the name is left"),
    edit("archive/catalog/own-timeline.ts", "return isOnly &&", "return false &&"),
  ],
  [
    "a synced member holds back the log that its base waits for",
    testIn("lifecycle", "a synced member starts although an emptied archive lacks applied entries"),
    edit("archive/writer/log-steps.ts", "Math.min(target, maintenance.bases.index)", "0"),
  ],
  [
    "an entry that a stop left behind is taken for a later run",
    testIn("lifecycle", "a lease that expires during an idle stop does not keep the others alive"),
    edit("member/data/inspect-start.ts", "({ term }) => term > last.term", "() => true"),
  ],
  [
    "the retention overlooks the objects of removed timelines",
    testIn("lifecycle", "a part that arrives after its timeline was removed is pruned, too"),
    edit(
      "archive/retention/pruning.ts",
      "await withLeftovers(archive, listing)",
      "await archive.timelines()",
    ),
  ],
  [
    "a merged object that is gone counts as corrupt",
    testIn(
      "lifecycle",
      "a merged object that another leader has replaced is not reported as corrupt",
    ),
    edit(
      "archive/retention/periodic-pruner.ts",
      "if ((await archive.store.list(merged.name)).length === 0) continue;",
      "",
    ),
  ],
  [
    "a successor may have started before its predecessor",
    testIn("clocks", "a timeline that began under a slow clock is not used for earlier times"),
    edit("archive/catalog/periods.ts", " && next!.startMs >= earliestMs", ""),
  ],
  [
    "a base is written while the clock is behind the log",
    testIn("clocks", "no base is dated by a clock that has just gone back"),
    edit("archive/writer/maintenance.ts", "isClockInOrder &&", ""),
  ],
  [
    "all timestamps before a step to a slow clock are trusted",
    testIn("clocks", "a clock that was ahead is not trusted because the next one is behind"),
    edit(
      "archive/timeline/clock-steps.ts",
      "isBehindStore ? modifiedMs + TIME_PRECISION_MS : fromMs",
      "fromMs",
    ),
  ],
  [
    "all timestamps after a step from a fast clock are trusted",
    testIn("clocks", "a clock that is behind is not trusted because the previous one was ahead"),
    edit(
      "archive/timeline/clock-steps.ts",
      "Math.min(fromMs, modifiedMs - TIME_PRECISION_MS)",
      "0",
    ),
  ],
  [
    "the time at which a timeline began is always trusted",
    testIn("clocks", "a timeline that began under a fast clock does not vouch for later clocks"),
    edit("archive/timeline/clock-steps.ts", " && fromMs >= earliestMs", ""),
  ],
  [
    "the time of a takeover may go back",
    testIn("clocks", "a takeover under a slow clock does not date the writes before it"),
    edit("archive/restore/replay-log.ts", "Math.max(takeover.wallMs, wallMs)", "takeover.wallMs"),
  ],
  [
    "synced writes are dated when they are committed",
    testIn("clocks", "a clock that was briefly ahead does not postdate synced writes"),
    edit(
      "archive/writer/timeline-writer.ts",
      "isExact ? { ...sampled, wallMs: nowMs } : sampled",
      "sampled",
    ),
  ],
  [
    "a member's clock alone decides how long it was scaled to zero",
    testIn("clocks", "a slow clock at an idle stop does not expire a lease"),
    edit(
      "member/data/inspect-start.ts",
      "Math.min(idleMs, await storedAge(archive, end))",
      "idleMs",
    ),
  ],
  [
    "the timeline is always ambiguous",
    testIn("archive-simulation", "the archive keeps its guarantees under faults"),
    throwBefore("archive/catalog/choose-timeline.ts", CHOICE, AMBIGUOUS),
  ],
  [
    "the timeline of every time is ambiguous",
    "synced",
    throwBefore("archive/catalog/choose-timeline.ts", CHOICE, AMBIGUOUS, 'moment.kind === "time"'),
  ],
  [
    "several timelines are always ambiguous",
    "synced",
    throwBefore(
      "archive/catalog/choose-timeline.ts",
      CHOICE,
      AMBIGUOUS,
      "catalog.timelines.size > 1",
    ),
  ],
  [
    "later writes to production never supersede a copy",
    "synced",
    edit(
      "archive/catalog/unpromoted.ts",
      "if (!isSuperseded) rivals.push(rival);",
      "if (true) rivals.push(rival);",
    ),
  ],
  [
    "a promotion does not settle the copies",
    "synced",
    edit("archive/promotion/promote.ts", "await settleCopies(archive, timeline);", ""),
  ],
  [
    "every rollback is rejected as ambiguous",
    "synced",
    edit(
      "archive/catalog/choose-timeline.ts",
      "await choose(archive, catalog, LATEST, () => {});",
      `throw ${AMBIGUOUS};`,
    ),
  ],
  [
    "the timeline is ambiguous for every member without data",
    "synced",
    throwBefore(
      "archive/catalog/choose-timeline.ts",
      "const names = ofCluster(listing.names, clusterId);",
      AMBIGUOUS,
      "timeline !== null",
    ),
  ],
  [
    "the exact time of every write is unknown",
    "cluster",
    edit(
      "archive/restore/replay-log.ts",
      "if (this.#isAheadOfMarks || (timeMs > certainMs",
      "if (true || (timeMs > certainMs",
    ),
  ],
  [
    "no timestamp is trusted once a clock has gone back",
    "backup",
    edit(
      "archive/timeline/clock-steps.ts",
      "wallMs <= futureMs &&\n",
      "steps.length === 0 && wallMs <= futureMs &&\n",
    ),
  ],
  [
    "no time of a replaced timeline can be restored",
    "synced",
    throwBefore(
      "archive/catalog/locate-moment.ts",
      'if (period.kind === "served") return { timelines };',
      'unproven("")',
      "timelines[0] !== catalog.switches[0]?.timeline",
    ),
  ],
  [
    "the state between two timestamps is unknown",
    testIn("lifecycle", "a time during a clean stop is restored"),
    edit("archive/restore/replay-log.ts", "(mark.sinceMs ?? mark.wallMs)", "0"),
  ],
  [
    "the addition of a second member is acknowledged before it is archived",
    testIn("lifecycle", "a second member is archived before its addition is acknowledged"),
    edit("server/membership/member-cluster.ts", "await splitGuard.flushArchive()", "true"),
  ],
  [
    "any upload proves that the archive can record a second member",
    testIn("lifecycle", "an upload from before an outage does not let a second member be added"),
    edit("server/membership/member-cluster.ts", "{ needsNewUpload: true }", ""),
  ],
  [
    "an owner with clients does not respond to a standby",
    testIn("standby", "do not alternate"),
    edit("archive/writer/standby.ts", ".finally(writeObject)", ""),
  ],
  [
    "a standby replaces a successor that may have unarchived writes",
    testIn("standby", "is not replaced for its silence"),
    edit("archive/writer/standby.ts", "!end.isComplete", "false"),
  ],
  [
    "an empty member replaces a running owner without --archive-sync",
    "backup",
    edit("member/archive/restore-member.ts", " || owner.awaitEnd(latest)", " || undefined"),
  ],
  [
    "an idle owner without --archive-sync does not respond to a start",
    testIn("takeover", "an empty member does not replace an idle owner"),
    edit("archive/writer/archiver.ts", "position.isComplete && takeDemand", "takeDemand"),
  ],
  [
    "a start asks the owner only before its first attempt",
    testIn("takeover", "an owner that responds just before the takeover is not replaced"),
    edit(
      "archive/writer/owner-check.ts",
      "known.number <= this.#clearedNumber",
      "this.#clearedNumber >= 0",
    ),
  ],
  [
    "a standby returns without clients",
    testIn("standby", "a replaced instance without clients does not return"),
    edit("member/archive/stand-by.ts", "!takeDemand()", "false"),
  ],
  [
    "the request that reveals a takeover is forgotten",
    testIn("standby", "the request that reveals the takeover"),
    edit("member/archive/stand-by.ts", " && !hasRecentDemand", ""),
  ],
  [
    "all standbys return at once",
    testIn("standby", "one of two replaced instances returns"),
    edit("archive/writer/standby.ts", " || !(await this.#isFirst(end))", ""),
  ],
  [
    "the periodic check of an idle instance renews its lease",
    testIn("standby", "an idle instance holds no lease"),
    edit("archive/timeline/ownership.ts", "this.#isWanted && sent", "sent"),
  ],
  [
    "a confirmation covers reads that arrive after it was sent",
    testIn("standby", "a busy instance serves no"),
    edit(
      "archive/timeline/ownership.ts",
      "confirmedMs > arrivedMs",
      "confirmedMs > arrivedMs - 1000",
    ),
  ],
  [
    "an outdated disk is rejected instead of restored",
    "backup",
    edit(
      "member/data/plan-start.ts",
      'if (facts.isSelfManaged) return { kind: "set-aside", reason };',
      'if (comparison.kind === "rolled-back") return reject(reason);',
    ),
  ],
  [
    "a free next name proves that the log is still this instance's",
    "synced",
    edit("archive/timeline/ownership.ts", "this.#verifyLast(position)", "Promise.resolve(false)"),
  ],
  [
    "an upload after a lapse precedes its check",
    "synced",
    edit("archive/writer/timeline-writer.ts", "await this.#deps.beforeWrite();", ""),
    edit("archive/writer/log-steps.ts", "await ownership.confirmIfLapsed();", ";"),
  ],
];

export const archiveMutants: readonly Incident[] = MUTANTS.map(([name, finder, ...edits], at) => ({
  number: at + 1,
  name,
  ...(typeof finder === "string" ? { focus: finder } : { test: finder }),
  edits,
}));
