/** Reads the flags that say which member of which new cluster a restore creates. */

import { ArchiveProblem, indexPathOf } from "../../../archive/index.ts";
import { parentDirectory, withoutEndSlash } from "../../../base/directory-path.ts";
import { type MemberPaths, memberPaths, UNFINISHED_RESTORE } from "../../../base/member-paths.ts";
import { describePathMistake } from "../../../base/mistaken-path.ts";
import {
  containsMountOrLink,
  type Disk,
  listContents,
  moveTree,
  ObjectStoreError,
} from "../../../io/index.ts";
import { newClusterProblem, retryingLookup } from "../../../member/cluster/index.ts";
import { parseFlagUrl } from "../../../member/settings/index.ts";
import {
  type InitialCluster,
  initialClusterOf,
  parseInitialCluster,
} from "../../../state/cluster/index.ts";
import {
  type CommandLog,
  handleSignals,
  type RestoreParts,
  restoreMember,
  type UnfinishedOutput,
} from "../../../storage/offline/index.ts";
import type { FlagSet } from "../../args/index.ts";
import { goQuoteText } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";
import { fail, isExpected } from "../expected-errors.ts";
import { removeUnlessFinished } from "../interruptions.ts";
import { toolLog } from "../tool-log.ts";

export interface NewMember {
  readonly name: string;
  readonly cluster: InitialCluster;
  /** Returns the same members with the ids of another token. */
  readonly withToken: (token: string) => InitialCluster;
  readonly dataDirectory: string;
  readonly paths: MemberPaths;
}

/** The properties of a member that depend on its database. */
export type RestorePlan = Pick<RestoreParts, "cluster" | "revisionBump" | "leaderRevision">;

/** Throws ExitError. */
export async function newMemberOf(context: UtilityContext, flags: FlagSet): Promise<NewMember> {
  const name = flags.text("name");
  const byName = await initialCluster(context, flags, name);
  const token = flags.text("initial-cluster-token");
  const withToken = (each: string): InitialCluster =>
    initialClusterOf(byName, each, context.newDigest);
  const dataDirectory = withoutEndSlash(flags.text("data-dir")) || `${name}.etcd`;
  const walDirectory = withoutEndSlash(flags.text("wal-dir"));
  refuseExisting(context, dataDirectory, walDirectory);
  const mistake = describePathMistake(dataDirectory);
  if (mistake !== null) {
    context.io.stderr.write(`Warning: --data-dir ${mistake}, and is taken as a local path\n`);
  }
  const paths = memberPaths(dataDirectory, walDirectory);
  return { name, cluster: withToken(token), withToken, dataDirectory, paths };
}

/** Logs to stderr as etcdutl does. */
export function restoreLogOf(context: UtilityContext): CommandLog {
  return toolLog(context, "util/restore");
}

/** Creates the member's files, or none of them. `writeDatabase` fills the given file. Throws ExitError. */
export function createMember(
  context: UtilityContext,
  member: NewMember,
  writeDatabase: (path: string) => Promise<RestorePlan>,
): Promise<void> {
  const { disk, clock } = context;
  const { dataDirectory, paths } = member;
  const path = `${dataDirectory}/${UNFINISHED_RESTORE}`;
  return writeRestored(context, async (output) => {
    output.makeDirectory(dataDirectory);
    output.claim(path);
    output.add(indexPathOf(path));
    const plan = await writeDatabase(path);
    await handleSignals(clock);
    if (disk.exists(indexPathOf(path))) disk.remove(indexPathOf(path));
    // Another restore may have finished between the first check and the lock.
    for (const each of [paths.memberDirectory, paths.walDirectory]) {
      if (!isVacant(disk, each)) fail(`${goQuoteText(each)} already exists`);
    }
    output.add(paths.memberDirectory, paths.walDirectory);
    output.makeDirectory(parentDirectory(paths.walDirectory));
    const placeDatabase = (): void => moveTree(disk, path, paths.databasePath);
    const log = restoreLogOf(context);
    restoreMember({ ...member, ...plan, disk, log, placeDatabase });
  });
}

/** Runs `write`, and removes its output unless it succeeds. Throws ExitError for expected errors. */
export async function writeRestored(
  { disk }: UtilityContext,
  write: (output: UnfinishedOutput) => Promise<void>,
): Promise<void> {
  try {
    await removeUnlessFinished(disk, write);
  } catch (error) {
    const isOfArchive = error instanceof ArchiveProblem || error instanceof ObjectStoreError;
    if (!isOfArchive && !isExpected(error)) throw error;
    fail(error.message);
  }
}

async function initialCluster(
  context: UtilityContext,
  flags: FlagSet,
  name: string,
): Promise<Map<string, string[]>> {
  const advertised = flags.text("initial-advertise-peer-urls").split(",");
  const byName = parseInitialCluster(flags.text("initial-cluster"));
  for (const url of [...advertised, ...[...byName.values()].flat()]) {
    const parsed = parseFlagUrl(url);
    if ("failure" in parsed) fail(parsed.failure);
  }
  if (!byName.has(name)) {
    fail(`couldn't find local name ${goQuoteText(name)} in the initial cluster configuration`);
  }
  const log = restoreLogOf(context);
  const lookup = retryingLookup(context.clock, {
    warn: (message, fields) => log(message, Object.entries(fields)),
  });
  const urls = advertised.map((url) => url.trim()).sort();
  const problem = await newClusterProblem(name, byName, urls, lookup);
  return problem === null ? byName : fail(problem.message);
}

function refuseExisting(
  { disk }: UtilityContext,
  dataDirectory: string,
  walDirectory: string,
): void {
  if (!isVacant(disk, dataDirectory, [UNFINISHED_RESTORE, indexPathOf(UNFINISHED_RESTORE)])) {
    fail(`data-dir ${goQuoteText(dataDirectory)} not empty or could not be read`);
  }
  if (walDirectory !== "" && !isVacant(disk, walDirectory)) {
    fail(`wal-dir ${goQuoteText(walDirectory)} exists`);
  }
}

/** Returns whether the path is missing, or is a directory with nothing but empty mount points and links. */
function isVacant(disk: Disk, path: string, allowed: readonly string[] = []): boolean {
  if (!disk.isDirectory(path)) return !disk.exists(path);
  return listContents(disk, path).every((name) => {
    const child = `${path}/${name}`;
    return allowed.includes(name) || (containsMountOrLink(disk, child) && isVacant(disk, child));
  });
}
