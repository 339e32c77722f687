/** Checks of a cluster that manages its own membership. */
import type { Management } from "../../api/answers/index.ts";
import { hexId } from "../../base/hex-id.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import type { Check, Finding } from "./finding.ts";

export const RECOVER_QUORUM =
  "start every member that still has data, and run this command on the machine of one of them: cairn util " +
  "recover-quorum --data-dir DIR. It names another survivor if that " +
  "has a more recent log. Writes that only the lost members had are lost";

/** Returns how to continue without the members that are lost, as the end of a sentence. */
export function recoveryAdvice({ archiveConflict }: Management): string {
  return archiveConflict?.kind === "replaced"
    ? "continue without them. Do not recover the quorum from the member that responded, because " +
        `${archiveConflict.description}. ${archiveConflict.remedy}`
    : RECOVER_QUORUM;
}

function managementsOf({ members }: ClusterFacts): (Management & { readonly name: string })[] {
  return members.flatMap(({ name, report }) =>
    report?.management ? [{ ...report.management, name }] : [],
  );
}

/** Returns whether the cluster changes its membership by itself, so that an operator should not. */
export function isSelfManaged(facts: ClusterFacts): boolean {
  return managementsOf(facts).some(({ size }) => size !== null);
}

/** Returns the state of the member that is best suited for a recovery; undefined without --self-managed. */
export function survivorOf(facts: ClusterFacts): Management | undefined {
  const all = managementsOf(facts);
  return all.find(({ archiveConflict }) => !archiveConflict) ?? all[0];
}

/** Returns null unless another member reports that this one is running without data. */
export function emptyMemberFinding(member: MemberFacts, facts: ClusterFacts): Finding | null {
  const id = hexId(member.id);
  if (!managementsOf(facts).some(({ emptyMembers }) => emptyMembers?.includes(id))) return null;
  const activity = managementsOf(facts)
    .flatMap(({ applicants = [] }) => applicants)
    .find(({ name }) => name === member.name)?.activity;
  const what = `${member.name || id} is running, but has lost its data.${activity ? ` It is ${activity}.` : ""}`;
  if (facts.hasQuorum === false) {
    const remedy = "Leave it running. It can rejoin only after the cluster has a quorum again.";
    return { severity: "fault", what, remedy };
  }
  if (isSelfManaged(facts)) {
    const remedy =
      "Make sure that it can reach the leader's peer URL. The leader will then replace it.";
    return { severity: "risk", what, remedy };
  }
  const remedy =
    "The cluster is not self-managed yet, so it does not replace members. Keep this member " +
    `in --initial-cluster, and run: cairn ctl member remove ${id}`;
  return { severity: "fault", what, remedy };
}

export const selfManagement: Check<ClusterFacts> = {
  name: "management",
  question: "Does the self-managed cluster have its desired members?",
  look: (facts) => [
    ...rivalFindings(facts),
    ...timelineFindings(facts),
    ...activityFindings(facts),
    ...flagFindings(facts),
    ...founderFindings(facts),
    ...admissionFindings(facts),
  ],
};

function timelineFindings(facts: ClusterFacts): Finding[] {
  return managementsOf(facts).flatMap(({ name, archiveConflict }) => {
    if (archiveConflict?.kind !== "replaced") return [];
    const what = `${name} must not lead the cluster, because ${archiveConflict.description}.`;
    return [{ severity: "fault", what, remedy: archiveConflict.remedy }];
  });
}

function activityFindings(facts: ClusterFacts): Finding[] {
  const busy = managementsOf(facts).find(({ activity }) => activity !== "");
  if (busy === undefined) return [];
  // The check of the members reports a disk that was lost during the switch.
  if (busy.size === null && busy.emptyMembers?.length > 0) return [];
  const ofWait =
    busy.size === null
      ? "Restart those members with --self-managed, one at a time."
      : "Start the missing members, or change the cluster size: cairn ctl cluster resize N";
  const what = `The cluster is ${busy.activity}.`;
  if (busy.activity.startsWith("waiting")) return [{ severity: "risk", what, remedy: ofWait }];
  const remedy = "To follow the progress, run: cairn ctl cluster status";
  return [{ severity: "note", what, remedy }];
}

function admissionFindings(facts: ClusterFacts): Finding[] {
  const open = managementsOf(facts).filter(({ admitsAnyPeer }) => admitsAnyPeer);
  if (open.length === 0) return [];
  const names = open.map(({ name }) => name).join(", ");
  const what = `Anybody who can reach the peer port of ${names} can join the cluster and read its data.`;
  const remedy =
    "Require peer certificates, or restart the members one at a time with a --join-secret-file " +
    'that contains a secret and the word "none". Then remove that word and restart them again.';
  return [{ severity: "risk", what, remedy }];
}

function rivalFindings(facts: ClusterFacts): Finding[] {
  const all = managementsOf(facts);
  const id = all.find(({ yieldsTo }) => yieldsTo)?.yieldsTo;
  if (id !== undefined) {
    const what = `This cluster accepts no writes, because a founder is a member of cluster ${id}.`;
    const remedy =
      "Save any keys that you need, and restart the members of this cluster with empty data " +
      `directories. To keep this cluster instead, restart all of them with --ignore-cluster=${id}`;
    return [{ severity: "fault", what, remedy }];
  }
  const other = all.find(({ otherCluster }) => otherCluster)?.otherCluster;
  if (other === undefined) return [];
  const what = `${other.member} belongs to cluster ${other.id}, which has the same token as this one.`;
  const remedy =
    "Decide which cluster to keep, and restart the members of the other with empty data directories.";
  return [{ severity: "fault", what, remedy }];
}

function flagFindings(facts: ClusterFacts): Finding[] {
  const names = facts.members
    .filter(({ report }) => report?.management === null)
    .map(({ name }) => name);
  if (names.length === 0 || !isSelfManaged(facts)) return [];
  const what = `Self-management is suspended whenever one of these members is the leader: ${names.join(", ")}.`;
  return [{ severity: "risk", what, remedy: "Restart them with --self-managed." }];
}

/** Founders that have all lost their disks would found a second cluster if they could not see the others. */
function founderFindings(facts: ClusterFacts): Finding[] {
  const voters = facts.members.filter(({ isLearner }) => !isLearner).length;
  const needed = Math.ceil(voters / 2);
  const few = managementsOf(facts).find(({ founders }) => founders < needed);
  if (few === undefined) return [];
  const listed = few.founders === 0 ? "none of the" : `only ${few.founders} of ${voters}`;
  const what =
    `The --initial-cluster of ${few.name} lists ${listed} ` +
    "voting members. The listed members will bootstrap a second cluster if they " +
    "lose their disks and cannot reach the unlisted members.";
  return [{ severity: "risk", what, remedy: "List all members in --initial-cluster." }];
}
