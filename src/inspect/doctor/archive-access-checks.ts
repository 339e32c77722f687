/** Checks that every member could continue the archive. Only the leader writes it, so others can fail unnoticed. */
import type { ClusterFacts } from "./cluster-facts.ts";
import type { Finding } from "./finding.ts";
import { nameOf, namesOf, reporting } from "./member-check.ts";

const SEE_LOG = `For the cause, search that member's log for "cannot use the archive".`;
const COPY_KEYS =
  "Give all members the same keys in the same order, and keep every key that any of them has. " +
  "A member reads its key file again without a restart, unless it was started without one.";
const CHANGE_STORE =
  "Some stores, such as Ceph, support conditional writes only without versioning. " +
  "Move the archive to a bucket that has never had versioning, or to another store.";

const FAILURES: Readonly<Record<string, readonly [what: string, remedy: string]>> = {
  "missing-key": ["cannot decrypt the archive", COPY_KEYS],
  unreadable: ["cannot read the archive", `Check its credentials and its mounts. ${SEE_LOG}`],
  unwritable: [
    "cannot write to the archive",
    `Check its permissions and the archive's free space. ${SEE_LOG}`,
  ],
  timeout: ["gets no response from the archive", "Check its network and its --archive-endpoint."],
  empty: [
    "finds the archive empty, although other members do not",
    "The archive must be a bucket, or a directory that all machines share. " +
      "Check its --archive-endpoint and its mounts.",
  ],
};

function archivingMembers(facts: ClusterFacts) {
  return reporting(facts).flatMap((member) => {
    const archive = member.report.diagnostics?.archive;
    return archive ? [{ ...member, archive }] : [];
  });
}

export function accessFindings(facts: ClusterFacts): Finding[] {
  const members = archivingMembers(facts);
  const exists = members.some(({ archive }) => ["ok", "not-atomic"].includes(archive.access));
  return members.flatMap((member): Finding[] => {
    const { access } = member.archive;
    if (access === "missing-key-source") {
      const what = `${nameOf(member)} would fail to restart, because it can no longer read the archive's keys.`;
      const remedy =
        'Restore its key file. For the cause, search its log for "failed to reload the archive encryption keys".';
      return [{ severity: "risk", what, remedy }];
    }
    if (access === "not-atomic") {
      const what =
        `${nameOf(member)} has found that conditional writes to the archive are not atomic, ` +
        "so a takeover or a failover can overwrite archived writes.";
      return [{ severity: "risk", what, remedy: CHANGE_STORE }];
    }
    if (access === "ignores-conditions") {
      const what =
        `${nameOf(member)} has found that the archive's store ignores conditional writes. ` +
        "Backups to it stop, and a member that depends on the archive cannot restart.";
      return [{ severity: "fault", what, remedy: CHANGE_STORE }];
    }
    if (!Object.hasOwn(FAILURES, access)) return [];
    if (access === "empty" && (!exists || member.report.archive?.isApart)) return [];
    const [failure, remedy] = FAILURES[access]!;
    const subject = `${nameOf(member)} ${failure}`;
    return member.report.leader === member.id
      ? [
          {
            severity: "fault",
            what: `${subject}, and it is the leader, so backups have stopped.`,
            remedy,
          },
        ]
      : [
          {
            severity: "risk",
            what: `${subject}, so backups will stop if it becomes the leader.`,
            remedy,
          },
        ];
  });
}

export function keyFindings(facts: ClusterFacts): Finding[] {
  // A member that has not checked its access may not have read its keys since they changed.
  const members = archivingMembers(facts).filter(({ archive }) => archive.access !== "unknown");
  const groups = Map.groupBy(members, ({ archive }) => archive.keyIds.join(", ") || "none");
  if (groups.size < 2) return [];
  const lists = [...groups].map(([ids, group]) => `${ids} on ${namesOf(group)}`).join("; ");
  const what = `The members have different encryption keys for the archive: ${lists}.`;
  const keys = members.map(({ archive }) => archive.keyIds);
  const isShared = keys.every((own) => keys.every((other) => other.includes(own.at(-1) ?? "")));
  if (isShared) return [{ severity: "note", what, remedy: COPY_KEYS }];
  const effect = "Backups stop when a member leads that cannot decrypt what another has written.";
  return [{ severity: "risk", what: `${what} ${effect}`, remedy: COPY_KEYS }];
}
