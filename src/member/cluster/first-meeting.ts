/**
 * A member of a new cluster must reach other members before it takes part. If they know it from an
 * earlier run, it has lost its data, including its votes and the writes that it acknowledged, and
 * its votes could elect a leader that lacks those writes. The check at the start may have reached
 * nobody, for example because the others refused the new address of a container.
 */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { memberPaths } from "../../base/member-paths.ts";
import { BunClock, BunDisk } from "../../io/bun/index.ts";
import { type Clock, type Logger, pause, removeTree } from "../../io/index.ts";
import { fetchPeerPage, type PeerPage, type PeerPageFailure } from "../../peer/index.ts";
import { alreadyBootstrapped, isIdentityFile } from "../../server/index.ts";
import { type Member, parseInitialCluster } from "../../state/cluster/index.ts";
import { LOCK_FILE, RESTART_POINT } from "../../wal/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import type { Config } from "../settings/flag-table.ts";
import { startupTimeoutMs } from "./peer-timeouts.ts";
import { readCluster } from "./remote-cluster.ts";

/** First pause. Each further one is longer by this time. */
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 1000;
/** Maximum number of different errors in the log. */
const REASONS_MAX = 8;

export interface Meeting {
  readonly self: bigint;
  /** URLs of each other member. */
  readonly others: readonly (readonly string[])[];
  readonly fetch: (url: string) => Promise<PeerPage | PeerPageFailure>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Waits until a quorum, including this member, has responded, and the first request to every other
 * member has ended, because a slow member may be the only one that knows this one. Each member is
 * polled separately, so that an unreachable one does not delay the retries of the others. Throws
 * StartProblem if one of them knows this member.
 */
export function meetOthers({ self, others, fetch, clock, logger }: Meeting): Promise<void> {
  let neededCount = Math.ceil(others.length / 2);
  const untried = new Set(others);
  const logged = new Set<string>();
  let isDone = false;
  const logOnce = (error: string): void => {
    if (logged.has(error) || logged.size === REASONS_MAX) return;
    logged.add(error);
    logger.warn("waiting for the other members of the new cluster", { error });
  };
  return new Promise<void>((resolve, reject) => {
    const poll = async (urls: readonly string[]): Promise<void> => {
      for (let pauseMs = PAUSE_MS; !isDone; pauseMs = Math.min(pauseMs + PAUSE_MS, PAUSE_MS_MAX)) {
        const members = await membersOf(urls, fetch);
        const hasFailed = typeof members === "string";
        untried.delete(urls);
        if (!hasFailed) {
          const known = members.find(({ id, clientUrls }) => id === self && clientUrls.length > 0);
          if (known !== undefined) throw alreadyBootstrapped(known);
          neededCount--;
        } else if (!isDone) logOnce(members);
        if (neededCount <= 0 && untried.size === 0) resolve();
        if (!hasFailed) return;
        await pause(clock, pauseMs);
      }
    };
    Promise.all(others.map(poll)).then(() => resolve(), reject);
  }).finally(() => {
    isDone = true;
  });
}

/** Asks the URLs of a member in turn. Returns its member list, or the last error. */
async function membersOf(
  urls: readonly string[],
  fetch: Meeting["fetch"],
): Promise<readonly Member[] | string> {
  let error = "it has no URL";
  for (const url of urls) {
    const page = await fetch(url);
    const cluster = "error" in page ? page : readCluster(page);
    if (!("error" in cluster)) return cluster.members;
    error = cluster.error;
  }
  return error;
}

/** Deletes the new, empty files of the member, because the next start needs an empty directory. */
export function removeBeginning(config: Config): void {
  const { memberDirectory, walDirectory } = memberPaths(config["data-dir"], config["wal-dir"]);
  for (const name of readdirSync(walDirectory)) {
    const isOurs =
      name.endsWith(".wal") || [RESTART_POINT, LOCK_FILE].includes(name) || isIdentityFile(name);
    // The restart point may be a directory.
    if (isOurs) rmSync(join(walDirectory, name), { recursive: true });
  }
  removeTree(new BunDisk(), memberDirectory);
}

export function meetingOf(config: Config, self: bigint, logger: Logger): Meeting {
  const tlsFiles = tlsFilesOf(config, "peer");
  const byName = [...parseInitialCluster(config["initial-cluster"])];
  return {
    self,
    others: byName.filter(([name]) => name !== config.name).map(([, urls]) => urls),
    fetch: (url) => fetchPeerPage(url, "/members", tlsFiles, startupTimeoutMs(config)),
    clock: new BunClock(),
    logger,
  };
}
