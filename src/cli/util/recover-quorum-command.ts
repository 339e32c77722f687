/** `recover-quorum`: asks a running self-managed member to continue without the members that are lost. */
import { utf8Text } from "../../base/bytes.ts";
import { withoutEndSlash } from "../../base/directory-path.ts";
import {
  FORMER_MEMBER,
  type MemberPaths,
  memberPaths,
  RECOVERY_ACCEPTED,
  RECOVERY_COMPLETED,
  RECOVERY_REJECTED,
  RECOVERY_REQUEST,
  RECOVERY_WITHOUT_ARCHIVE,
} from "../../base/member-paths.ts";
import { type Disk, DiskError, pause } from "../../io/index.ts";
import { boolFlag, type Command, ExitCode, ExitError, stringFlag } from "../args/index.ts";
import type { UtilityContext } from "./context.ts";
import { mayBeInUse } from "./snapshot-status-command.ts";

const POLL_MS = 100;
const DECISION_TIMEOUT_MS = 60_000;
const RECOVERY_TIMEOUT_MS = 300_000;

const LONG = `Run this command on exactly one surviving member, and only if the missing members are permanently lost.
The member keeps its data and removes all other members, which then rejoin as new members. Writes that
had reached only the lost members are lost.

Wipe the disks of the removed members, or make sure that those members never start while the surviving member
is down. Otherwise they may form a separate quorum with their old data, and any writes that they acknowledge
will be lost. If the cluster has an archive, also promote its new timeline immediately.

The member must be running. It rejects the request if it still has a leader, or if any of its peers does.
It also rejects the request if a peer or the archive has a more recent log, or if a peer is also
recovering the quorum. The command succeeds only once the recovery is durable and the member serves clients.

If the member cannot reach its archive, it rejects the request unless you add --allow-unreachable-archive.
The archive may then have writes that the member lacks. Also, if the member loses its disk before it reaches
the archive again, empty members may restore the archive without the writes since the recovery.`;

const RECOVERED = `The member has removed all other members, and the cluster accepts writes again.
Wipe the disks of the removed members, or make sure that those members never start while this member is down.
With their old data they could form a quorum of their own, and any writes that they acknowledged would be lost.
If the cluster has an archive, promote its new timeline now. That timeline begins at the time of this recovery.
Wait until "cairn archive list URL" shows its name, then run "cairn archive promote URL --timeline NAME".
`;

export const recoverQuorumCommand: Command<UtilityContext> = {
  name: "recover-quorum",
  short: "Recovers a self-managed cluster from permanent quorum loss",
  long: LONG,
  flags: [
    { ...stringFlag("data-dir", "the member's data directory"), required: true },
    boolFlag("allow-unreachable-archive", "recover even if the member cannot reach its archive"),
  ],
  async run(context, flags) {
    const paths = memberPaths(withoutEndSlash(flags.text("data-dir")), "");
    let problem: string | null;
    try {
      problem = await requestRecovery(context, paths, flags.flag("allow-unreachable-archive"));
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      problem = error.message;
    }
    if (problem !== null) throw new ExitError(ExitCode.error, problem);
    context.io.stdout.write(RECOVERED);
  },
};

/** Returns null if the member has recovered, and otherwise the reason. Leaves no request behind. */
export async function requestRecovery(
  { disk, clock }: Pick<UtilityContext, "disk" | "clock">,
  paths: MemberPaths,
  allowsUnreachableArchive: boolean = false,
): Promise<string | null> {
  if (!disk.exists(paths.walDirectory)) return `${paths.dataDirectory} has no data to recover from`;
  if (!isRunning(disk, paths)) {
    return `no member is running on ${paths.dataDirectory}; start it, and run this command again`;
  }
  const pathOf = (name: string): string => `${paths.memberDirectory}/${name}`;
  const has = (name: string): boolean => disk.exists(pathOf(name));
  // A member that learns of its removal rejects the request, and then moves its files aside.
  const rejections = [
    pathOf(RECOVERY_REJECTED),
    `${paths.dataDirectory}/${FORMER_MEMBER}/${RECOVERY_REJECTED}`,
  ];
  const leftovers = [RECOVERY_ACCEPTED, RECOVERY_COMPLETED, RECOVERY_WITHOUT_ARCHIVE].map(pathOf);
  for (const path of [...leftovers, ...rejections]) {
    if (disk.exists(path)) disk.remove(path);
  }
  if (allowsUnreachableArchive)
    disk.open(pathOf(RECOVERY_WITHOUT_ARCHIVE), { create: true }).close();
  disk.open(pathOf(RECOVERY_REQUEST), { create: true }).close();
  const untilMs = clock.monotonicMs() + DECISION_TIMEOUT_MS;
  while (has(RECOVERY_REQUEST) && isRunning(disk, paths) && clock.monotonicMs() < untilMs) {
    await pause(clock, POLL_MS);
  }
  try {
    disk.remove(pathOf(RECOVERY_REQUEST));
  } catch (error) {
    // The member renames the file when it decides, so it cannot accept a request that was withdrawn.
    if (has(RECOVERY_REQUEST)) throw error;
  }
  if (has(RECOVERY_ACCEPTED) || has(RECOVERY_COMPLETED)) return awaitRecovery(clock, has);
  const rejection = rejections.find((path) => disk.exists(path));
  if (rejection !== undefined) {
    return `the member rejected the request, because ${readText(disk, rejection)}`;
  }
  return (
    "the member did not respond, so the request was withdrawn; check that " +
    "it is running with --self-managed, and read its log"
  );
}

/** The member closes its database while it recovers, so the lock does not show whether it is still running. */
async function awaitRecovery(
  clock: UtilityContext["clock"],
  has: (name: string) => boolean,
): Promise<string | null> {
  const untilMs = clock.monotonicMs() + RECOVERY_TIMEOUT_MS;
  while (has(RECOVERY_ACCEPTED) && clock.monotonicMs() < untilMs) await pause(clock, POLL_MS);
  if (has(RECOVERY_COMPLETED)) return null;
  const cause = has(RECOVERY_ACCEPTED)
    ? "has not completed the recovery in time"
    : "restarted during the recovery";
  return (
    `the member accepted the request, but ${cause}; read its log, and if the cluster still has ` +
    "no quorum, run this command again on the same member"
  );
}

function readText(disk: Disk, path: string): string {
  const file = disk.open(path, { readOnly: true });
  try {
    const bytes = new Uint8Array(file.sizeBytes());
    file.readAt(bytes, 0, bytes.length, 0);
    return utf8Text(bytes);
  } finally {
    file.close();
  }
}

function isRunning(disk: Disk, { databasePath }: MemberPaths): boolean {
  if (!disk.exists(databasePath)) return false;
  const file = disk.open(databasePath, { readOnly: true });
  try {
    return mayBeInUse(file);
  } finally {
    file.close();
  }
}
