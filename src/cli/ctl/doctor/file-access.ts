/** Checks whether a member could open the files in its directory, also if `doctor` runs as another user. */
import { spawnSync } from "node:child_process";
import { accessSync, constants, readdirSync, type Stats, statSync } from "node:fs";
import type { MemberPaths } from "../../../base/member-paths.ts";
import { isRemoval } from "../../../storage/system/index.ts";

const { R_OK, W_OK, X_OK } = constants;
const ID_TIMEOUT_MS = 5000;

interface User {
  readonly uid: number;
  readonly groups: readonly number[];
}

/** Returns the error for the first file that the member needs and probably cannot open, or null. */
export function accessProblemOf(paths: MemberPaths): string | null {
  try {
    const user = memberUserOf(paths);
    for (const [path, need] of neededFiles(paths)) {
      accessSync(path, need);
      const stats = statSync(path);
      if (user === null || permits(stats, user, need)) continue;
      const mode = (stats.mode & 0o777).toString(8);
      return (
        `${path} belongs to user ${stats.uid} and has mode ${mode}, ` +
        `but the member probably runs as user ${user.uid}`
      );
    }
    return null;
  } catch (error) {
    return isRemoval(error) ? null : (error as Error).message;
  }
}

function* neededFiles(paths: MemberPaths): Generator<[path: string, need: number], void> {
  const { dataDirectory, memberDirectory, snapshotDirectory, databasePath, walDirectory } = paths;
  for (const path of [dataDirectory, memberDirectory, snapshotDirectory, walDirectory]) {
    yield [path, R_OK | W_OK | X_OK];
  }
  yield [databasePath, R_OK | W_OK];
  for (const directory of [snapshotDirectory, walDirectory]) {
    const names = readdirSync(directory).sort();
    const latest = names.findLast((name) => name.endsWith(".wal"));
    for (const name of names) {
      if (name === latest || name === "lock") yield [`${directory}/${name}`, R_OK | W_OK];
      else if (/\.(wal|snap)$/.test(name)) yield [`${directory}/${name}`, R_OK];
    }
  }
}

/**
 * Returns the first owner other than root, from the data directory inwards, because root often creates the outer
 * directories or copies the inner ones. Returns null if this process can simply try the files.
 */
function memberUserOf(paths: MemberPaths): User | null {
  const owner = [paths.dataDirectory, paths.memberDirectory]
    .map((path) => statSync(path))
    .find(({ uid }) => uid !== 0);
  if (owner === undefined || owner.uid === process.geteuid?.()) return null;
  const options = { encoding: "utf8", timeout: ID_TIMEOUT_MS } as const;
  const { status, stdout } = spawnSync("id", ["-G", String(owner.uid)], options);
  const known = status === 0 ? stdout.trim().split(" ").map(Number) : [];
  // A container's groups are unknown to this machine. Root's group is what `chown USER` leaves behind.
  return { uid: owner.uid, groups: owner.gid === 0 ? known : [...known, owner.gid] };
}

function permits({ uid, gid, mode }: Stats, user: User, need: number): boolean {
  const shift = uid === user.uid ? 6 : user.groups.includes(gid) ? 3 : 0;
  return ((mode >> shift) & need) === need;
}
