/**
 * Replaces a member whose log is damaged. Such a member no longer knows its votes and the entries
 * that it acknowledged. If it came back with its old id, it could elect a second leader in the same
 * term, or lose writes that were committed through its acknowledgement. So the cluster removes it
 * and adds a new member, which has promised nothing, with the same peer URLs. The leader sends the
 * data.
 *
 * Steps: check everything; write a plan; remove the old member; add the new one; store its id in
 * the plan; rename the damaged files; create the new member's files; delete the plan. Each step can
 * be repeated.
 */

import { majorityOf } from "../../../base/majority.ts";
import { printedCommand } from "../../../base/printed-command.ts";
import { Database } from "../../../database/index.ts";
import { moveTree } from "../../../io/index.ts";
import type { PeerAddress } from "../../../peer/index.ts";
import { hexId, type Member } from "../../../state/cluster/index.ts";
import { verifyLog, WalDamage, WriteAheadLog } from "../../../wal/index.ts";
import { writeJoinRecord } from "../../start/join-record.ts";
import type { Inspection } from "./inspect.ts";
import type { PeerStatus } from "./peers.ts";
import { type RepairPlan, readPlan, removePlan, writePlan } from "./repair-plan.ts";
import { RepairProblem } from "./repair-problem.ts";
import { type RepairParts, timeText } from "./replace-database.ts";
import { survey } from "./survey.ts";

const PAGE_CACHE_BYTES = 1 << 20;

/**
 * Replaces the member. `name` identifies it when its files do not; otherwise it is "". Throws
 * RepairProblem, DiskError.
 */
export async function replaceMember(
  parts: RepairParts,
  inspection: Inspection,
  name: string,
): Promise<void> {
  const { peers, disk, paths, say } = parts;
  const { owner } = inspection;
  const statuses = await survey(peers, owner);
  const self = identify(await peers.members(), owner?.memberId ?? null, name);
  refuseRunning(statuses, self);
  const hasHolder = statuses.some(({ isHolder }) => isHolder);
  if (!hasHolder) requireQuorum(await peers.members(), statuses, self);
  const { id: oldMember, peerUrls } = self;
  // A new voter would leave the holder without a quorum until that voter has started.
  const isLearner = self.isLearner || hasHolder;
  const { clusterId } = statuses[0]!;
  const plan = { clusterId, oldMember, newMember: 0n, name: self.name, peerUrls, isLearner };
  writePlan(disk, paths.dataDirectory, plan);
  say(`replacing member ${hexId(oldMember)} (${self.name}, ${peerUrls.join()})`);
  await goOn(parts, plan);
}

/** Continues an interrupted replacement; returns false if there is none. */
export async function resumeReplacement(parts: RepairParts): Promise<boolean> {
  const plan = readPlan(parts.disk, parts.paths.dataDirectory);
  if (plan === null) return false;
  parts.say(`resuming the replacement of member ${hexId(plan.oldMember)}`);
  const { clusterId, oldMember: memberId } = plan;
  await survey(parts.peers, { clusterId, memberId });
  await goOn(parts, plan);
  return true;
}

async function goOn(parts: RepairParts, plan: RepairPlan): Promise<void> {
  const { disk, paths, say } = parts;
  const added = plan.newMember === 0n ? await addAgain(parts, plan) : plan;
  const members = await parts.peers.members();
  const self = members.find(({ id }) => id === added.newMember);
  if (self === undefined) {
    throw new RepairProblem(
      `member ${hexId(added.newMember)} was removed from the cluster in the meantime; ` +
        `delete ${paths.dataDirectory} and add the member again manually`,
    );
  }
  if (!isMade(parts, added)) {
    setAside(parts);
    const remotes = members.filter(({ id }) => id !== added.newMember);
    makeFiles(
      parts,
      added,
      remotes.map(({ id, peerUrls }) => ({ id, peerUrls })),
    );
  }
  removePlan(disk, paths.dataDirectory);
  say(
    `member ${hexId(added.newMember)} replaces ${hexId(added.oldMember)}; start it ` +
      "with its usual command, and the leader will send it the data",
  );
  if (added.isLearner) {
    const promote = `cairn ctl member promote ${hexId(added.newMember)}`;
    say(`it is a learner; to make it a voter, run: ${printedCommand(promote, parts.target)}`);
  }
}

/** Removes the member from the cluster and adds it again under a new id. */
async function addAgain(parts: RepairParts, plan: RepairPlan): Promise<RepairPlan> {
  const { peers, disk, paths, say } = parts;
  await peers.remove(plan.oldMember);
  say(`the cluster removed member ${hexId(plan.oldMember)}`);
  const members = await peers.members();
  const urls = [...plan.peerUrls].sort().join();
  const present = members.find(({ peerUrls }) => [...peerUrls].sort().join() === urls);
  if (present !== undefined && present.name !== "") {
    throw new RepairProblem(
      `member ${hexId(present.id)} (${present.name}) has the same ` +
        "peer URLs as this member and has already started",
    );
  }
  // A member that was never started was added by an earlier run.
  const newMember = present?.id ?? (await peers.add(plan.peerUrls, plan.isLearner));
  const next = { ...plan, newMember };
  writePlan(disk, paths.dataDirectory, next);
  say(`the cluster added member ${hexId(newMember)} with the old member's peer URLs`);
  return next;
}

function identify(members: readonly Member[], id: bigint | null, name: string): Member {
  if (id === null && name === "") {
    throw new RepairProblem(
      "cannot identify the member from its files; specify it with " +
        "--name. The members of the cluster are " +
        members.map((member) => `${member.name} (${hexId(member.id)})`).join(", "),
    );
  }
  const found = members.filter((member) => (id === null ? member.name === name : member.id === id));
  const [self] = found;
  if (self === undefined || found.length > 1) {
    const wanted = id === null ? `named ${name}` : hexId(id);
    throw new RepairProblem(
      `the cluster has no member ${wanted}; it was removed or never belonged to this cluster`,
    );
  }
  if (name !== "" && name !== self.name) {
    throw new RepairProblem(
      `these files belong to member ${hexId(self.id)}, whose name is ${self.name}, not ${name}`,
    );
  }
  return self;
}

function refuseRunning(statuses: readonly PeerStatus[], self: Member): void {
  const running = statuses.find(({ memberId }) => memberId === self.id);
  if (running === undefined) return;
  throw new RepairProblem(
    `member ${hexId(self.id)} is running at ${running.endpoint}, so ` +
      "the files in this data directory cannot belong to that member",
  );
}

/**
 * Checks that a majority is available. Without one, a membership change could stay pending and take
 * effect much later.
 */
function requireQuorum(
  members: readonly Member[],
  statuses: readonly PeerStatus[],
  self: Member,
): void {
  const voters = members.filter((member) => !member.isLearner);
  const quorum = majorityOf(voters.length);
  const ready = new Set(statuses.filter(({ hasLeader }) => hasLeader).map((s) => s.memberId));
  const answering = voters.filter(({ id }) => id !== self.id && ready.has(id)).length;
  if (answering >= quorum) return;
  throw new RepairProblem(
    `only ${answering} of ${voters.length} voting members respond and have a leader, but ` +
      `replacing a member requires a quorum of ${quorum}. List all other members in ` +
      "--endpoints. If the quorum is permanently lost, run cairn util recover-quorum on a healthy member first",
  );
}

/** Checks whether an earlier run has already created the new member's log. */
function isMade({ disk, paths }: RepairParts, { newMember }: RepairPlan): boolean {
  if (!disk.exists(paths.walDirectory) || !disk.exists(paths.databasePath)) return false;
  try {
    const { verdict, metadata } = verifyLog(disk, paths.walDirectory);
    return verdict !== "damaged" && metadata?.memberId === newMember;
  } catch (error) {
    if (error instanceof WalDamage) return false;
    throw error;
  }
}

function setAside({ disk, clock, paths, say }: RepairParts): void {
  const suffix = `.damaged-${timeText(clock)}`;
  for (const directory of new Set([paths.walDirectory, paths.memberDirectory])) {
    const isInside = directory.startsWith(`${paths.memberDirectory}/`);
    if (isInside || !disk.exists(directory)) continue;
    // The parent of a mount point need not be writable, so the log then moves into the data directory.
    const isAttachedLog = directory === paths.walDirectory && disk.isMountOrLink(directory);
    const aside = `${isAttachedLog ? `${paths.dataDirectory}/wal` : directory}${suffix}`;
    moveTree(disk, directory, aside);
    say(`kept the previous files as ${aside}`);
  }
}

/**
 * Creates the files of the new member. The log comes last, because from then on it identifies the
 * member and overrides all initial-* settings.
 */
function makeFiles(
  { disk, paths, walSegmentBytes: segmentBytes }: RepairParts,
  { newMember: memberId, clusterId }: RepairPlan,
  remotes: readonly PeerAddress[],
): void {
  const { dataDirectory, memberDirectory, snapshotDirectory, databasePath, walDirectory } = paths;
  disk.makeDirectory(snapshotDirectory);
  const database = Database.open({
    file: disk.open(databasePath, { create: true }),
    pageCacheBytes: PAGE_CACHE_BYTES,
  });
  database.commitNow();
  database.close();
  for (const directory of [snapshotDirectory, memberDirectory, dataDirectory]) {
    disk.syncDirectory(directory);
  }
  writeJoinRecord(disk, memberDirectory, remotes);
  const options = { disk, directory: walDirectory, ...(segmentBytes && { segmentBytes }) };
  WriteAheadLog.create(options, { memberId, clusterId }).close();
}
