/** Guards of the live restore and of the quorum recovery, each removed by a few exact edits. */
import type { Edit } from "../../../src/io/testing/changed-source.ts";
import type { Incident } from "../mutants/incidents.ts";

function edit(file: string, from: string, to: string): Edit {
  return { file, from, to };
}

const COORDINATOR = "server/restore/restore-coordinator.ts";
const RUN = "server/restore/restore-run.ts";
const APPLIER = "server/restore/restore-applier.ts";
const EXCHANGE = "server/restore/image-exchange.ts";
const PLAN = "member/recovery/plan-recovery.ts";
const REQUESTS = "member/recovery/watch-requests.ts";
const SURVIVOR = "member/recovery/survivor-archive.ts";
const SUPERVISOR = "member/supervisor.ts";

const APPLIER_TEST = "src/server/restore/restore-applier.test.ts";
const SCENARIOS = "test/simulation/lifecycle/lifecycle.test.ts";
const SURVIVORS = "test/simulation/lifecycle/outdated-survivors.test.ts";

/** The simulation must find these with the given focus. */
const SIMULATED: readonly [name: string, focus: string, ...edits: Edit[]][] = [
  [
    "a restore is proposed although the archive lacks its image",
    "archive",
    edit(RUN, "await ports.archive.storeImage(", "void ((...unused) => {})("),
  ],
  [
    "a restore does not raise the revision in memory",
    "volumes",
    edit(APPLIER, "image.loading.rows.raiseTo(restored.revision);", ""),
  ],
  [
    "restored keys keep their mod revisions",
    "volumes",
    edit("archive/restore/build-image.ts", "mod = this.#lastRevision;", "mod = rows.main;"),
  ],
  [
    "every restore is rejected",
    "volumes",
    edit(RUN, "holders.length >= majorityOf(voters.length)", "false"),
  ],
  [
    "a restore that has ended blocks the next one",
    "volumes",
    edit(COORDINATOR, "this.#run?.isCommitting === true", 'this.#run?.status.phase === "done"'),
  ],
  [
    "a restore whose command was killed blocks the next one",
    "volumes",
    edit(COORDINATOR, "this.#run?.isCommitting === true", "this.#run?.isActive === true"),
  ],
  [
    "a restore is proposed although no quorum has its image",
    "volumes",
    edit(RUN, "holders.length >= majorityOf(voters.length)", "true"),
  ],
  [
    "an undo returns the restored state",
    "archive",
    edit("archive/restore/replay-log.ts", "revision > moment.revision) {", "false) {"),
  ],
  [
    "a survivor that is behind the archive keeps its data",
    "recovery",
    edit(PLAN, 'relation === "contains" && !archive.isTakenOver', "true"),
  ],
  [
    "a survivor that is ahead of the archive restores it",
    "recovery",
    edit(PLAN, 'relation === "contains" && !archive.isTakenOver', "false"),
  ],
  [
    "a recovery is accepted while the archive advances",
    "recovery",
    edit(PLAN, "archive.hasMoved &&", "false &&"),
  ],
  [
    "a recovery is accepted while the archive is unreachable",
    "recovery",
    edit(PLAN, "if (!facts.allowsUnreachableArchive)", "if (false)"),
  ],
  [
    "a recovery does not raise the revision",
    "volumes-recovery",
    edit(REQUESTS, "Math.max(RECOVERY_REVISIONS_MIN, unseen)", "0"),
  ],
  [
    "a recovery does not take the timeline over",
    "recovery",
    edit(REQUESTS, 'plan.kind === "detach" ? null : inspection.target!', "null"),
  ],
  [
    "every takeover of the timeline fails",
    "recovery",
    edit(SURVIVOR, "latest.last.index === end.last.index && latest.epoch === end.epoch", "false"),
  ],
  [
    "the supervisor forgets an accepted recovery",
    "recovery",
    edit(SUPERVISOR, "      policy,\n      this.#recovery,", "      policy,\n      undefined,"),
  ],
  [
    "the supervisor ignores the corruption of a running member",
    "volumes",
    edit(SUPERVISOR, "Promise.race([ended, repair.corruption])", "ended"),
  ],
  [
    "a restored database is unlocked between two members",
    "volumes-recovery",
    edit(SUPERVISOR, "locks.relockDatabase(options", "void (options"),
  ],
];

/** Guards whose situation only a scripted test creates. */
const SCRIPTED: readonly [name: string, file: string, test: string, ...edits: Edit[]][] = [
  [
    "watches are canceled after the turn that applies a restore",
    APPLIER_TEST,
    "a watch is canceled as compacted",
    edit("mvcc/watch/watch-hub.ts", "if (hasGap)", "if (false)"),
  ],
  [
    "an image replaces the database before it is committed",
    APPLIER_TEST,
    "a power cut at any step",
    edit(APPLIER, "page < 2", "page < 0"),
  ],
  [
    "an image is removed without a cancellation of its restore",
    APPLIER_TEST,
    "its delayed proposal is rejected",
    edit(EXCHANGE, "if (!hasEnded(id)) await cancel(id);", ""),
    edit(EXCHANGE, "if (!hasEnded(id)) continue;", ""),
  ],
  [
    "a member without the image exits instead of fetching a database",
    APPLIER_TEST,
    "without the image asks for a repair",
    edit(APPLIER, "contain(cause)", "false"),
  ],
  [
    "a restore is proposed before the other members have its image",
    SCENARIOS,
    "no member needs a repair",
    edit(RUN, "await Promise.all(transfers);", "void Promise.allSettled(transfers);"),
    edit(EXCHANGE, "void this.#fetch(from, this.#download, sizeBytes);", ""),
  ],
  [
    "a survivor whose log is longer than the archived one ignores a wake",
    SURVIVORS,
    "from before a wake",
    edit(PLAN, 'relation === "contains" && !archive.isTakenOver', 'relation === "contains"'),
  ],
  [
    "a survivor without a stored epoch notices a takeover only at the end of the log",
    SURVIVORS,
    "from before a wake",
    edit(SURVIVOR, "await isLeftBehind(archive, end, survivor)", "false"),
  ],
  [
    "a survivor whose log another recovery has overwritten cannot restore the archive",
    SURVIVORS,
    "from before another recovery",
    edit(PLAN, 'relation === "diverged" && !archive.isTakenOver', 'relation === "diverged"'),
  ],
  [
    "a survivor takes over a timeline that was replaced",
    SURVIVORS,
    "an interrupted promotion",
    edit(PLAN, 'if (successor !== "")', "if (false)"),
  ],
  [
    "a recovery leaves the records of a clean stop valid",
    SURVIVORS,
    "does not pass for a clean stop",
    edit(SURVIVOR, "for (const each of lineage) await withdrawAllStops(archive, each);", ""),
  ],
  [
    "a new member gets the log of a restored cluster instead of a snapshot",
    "test/simulation/origins/origins.test.ts",
    "all members have the same keys",
    edit("server/replication/raft-node.ts", "this.storage.setBaseIndex(storage.baseIndex);", ""),
  ],
];

export const lifecycleMutants: readonly Incident[] = [
  ...SIMULATED.map(([name, focus, ...edits]) => ({ name, focus, edits })),
  ...SCRIPTED.map(([name, file, test, ...edits]) => ({ name, test: { file, name: test }, edits })),
].map((mutant, at) => ({ number: at + 1, ...mutant }));
