/**
 * Fetches a database into a file beside the corrupt one, and checks all of it. The sources are the peers, the archive,
 * and at last the member's own file, which is intact if a read failed only once, or usable if only its last
 * commit is lost.
 */
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { beforeEachStep } from "../../base/budget.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { isCorruption } from "../../database/index.ts";
import { DiskError, type LogFields, paced, pause } from "../../io/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import {
  compareWithLog,
  discardLostCommitOfCopy,
  findMissingWrites,
  type Mismatch,
  removeStaged,
  unusable,
  type VerifiedDatabase,
  verifyDatabase,
} from "../../storage/index.ts";
import { copyFile } from "./copy-chunks.ts";
import { type DownloadParts, downloadDatabase } from "./download-database.ts";
import { BEGIN_REQUEST } from "./repair-messages.ts";

const RETRY_MS = 500;
const ARCHIVE_RETRY_MS_MAX = 30_000;
const OWN_FILE_RETRY_MS_MAX = 600_000;
/** Time before other sources are tried, because a peer's copy is newer and needs no replay. */
const PEERS_FIRST_MS = 3000;

export interface FetchParts extends DownloadParts {
  readonly peers: readonly bigint[];
  /** Null without an archive. Returns null once the new file is durable, or the reason for the failure. */
  readonly copyFromArchive: ((indexMin: number) => Promise<string | null>) | null;
  /** Path of the member's own file. Null if a check of its pages would not find the corruption again. */
  readonly ownPath: string | null;
  readonly walDirectory: string;
  /** Number of rounds over all sources after which the search ends; unlimited unless set. */
  readonly roundsMax?: number;
  /** Returns the lowest applied index that the copy may have, after this many failed rounds. */
  readonly indexMin: (failedRounds: number) => number;
  /** Returns why a peer, or the archive for null, must not be used. */
  readonly obstacle: (peer: bigint | null) => string | null;
  /** Called for a peer whose copy has turned out to have another history. */
  readonly onDiverged: (peer: bigint) => void;
}

class Cancelled extends Error {}

interface Source {
  readonly name: string;
  readonly peer?: bigint;
  readonly fields?: LogFields;
  /** Returns null once the file is durable, or the reason for the failure. */
  readonly copy: (indexMin: number) => Promise<string | null>;
  /** Limit of the backoff after a failure. */
  readonly delayMsMax: number;
  /** Whether failures are expected, and therefore not logged. */
  readonly isQuiet?: boolean;
  /** Earliest time of the next attempt. */
  readonly dueMs: number;
}

/** Tries one source after the other until a copy is durable. Returns null if it is cancelled or gives up. */
export async function fetchDatabase(parts: FetchParts): Promise<VerifiedDatabase | null> {
  const { disk, clock, logger, path, isCancelled, roundsMax = Number.POSITIVE_INFINITY } = parts;
  // The reason for a source's latest failure is logged only if it changes.
  const sources = sourcesOf(parts).map((source) => ({ ...source, failures: 0, reason: "" }));
  for (let round = 0; round < roundsMax; round++) {
    if (round > 0) await pause(clock, RETRY_MS);
    if (isCancelled()) return null;
    const indexMin = parts.indexMin(round);
    // Unless the leader keeps its log during the download, a snapshot would have to follow the copy.
    for (const peer of parts.peers) {
      parts.transport.request(peer, BEGIN_REQUEST, EMPTY_BYTES, RETRY_MS, () => {});
    }
    for (const source of sources) {
      if (clock.monotonicMs() < source.dueMs) continue;
      const { name, fields } = source;
      const result = await tryCopy(parts, source, indexMin);
      if (isCancelled()) return null;
      if (!("reason" in result)) {
        logger.info(`fetched the database of ${name}`, {
          ...fields,
          "applied-index": result.index,
        });
        return result;
      }
      if (result.kind === "diverged" && source.peer !== undefined) parts.onDiverged(source.peer);
      parts.onReceiving(false);
      removeStaged(disk, path);
      const delayMs = backoffDelayMs(source.failures++, RETRY_MS, source.delayMsMax);
      source.dueMs = clock.monotonicMs() + delayMs;
      if (source.isQuiet || source.reason === result.reason) continue;
      source.reason = result.reason;
      const next = round + 1 < roundsMax ? "; retrying" : "";
      logger.warn(`failed to fetch the database of ${name}${next}`, {
        ...fields,
        error: result.reason,
      });
    }
  }
  return null;
}

/** Returns the state in the new file, or the reason for the failure. */
async function tryCopy(
  parts: FetchParts,
  source: Source,
  indexMin: number,
): Promise<VerifiedDatabase | Mismatch> {
  try {
    const error = await source.copy(indexMin);
    return error === null ? await check(parts, parts.path) : unusable(error);
  } catch (error) {
    if (!(error instanceof DiskError || error instanceof Cancelled || isCorruption(error)))
      throw error;
    return unusable(error.message);
  }
}

function sourcesOf(parts: FetchParts): Source[] {
  const { peers, ownPath, copyFromArchive, clock, obstacle } = parts;
  const sources: Source[] = peers.map((peer) => ({
    name: "a peer",
    peer,
    fields: { "remote-peer-id": hexId(peer) },
    copy: async (indexMin) => obstacle(peer) ?? downloadDatabase(parts, peer, indexMin),
    delayMsMax: 0,
    dueMs: 0,
  }));
  const dueMs = peers.length > 0 ? clock.monotonicMs() + PEERS_FIRST_MS : 0;
  if (copyFromArchive !== null) {
    sources.push({
      name: "the archive",
      copy: async (indexMin) => obstacle(null) ?? copyFromArchive(indexMin),
      delayMsMax: ARCHIVE_RETRY_MS_MAX,
      dueMs,
    });
  }
  if (ownPath !== null) {
    sources.push({
      name: "this member",
      copy: () => copyOwnFile(parts, ownPath),
      delayMsMax: OWN_FILE_RETRY_MS_MAX,
      isQuiet: sources.length > 0,
      dueMs,
    });
  }
  return sources;
}

async function copyOwnFile(parts: FetchParts, ownPath: string): Promise<string | null> {
  const { disk, clock, path, walDirectory } = parts;
  const state = await check(parts, ownPath);
  if (!("reason" in state)) return copyFile(parts, ownPath, clock);
  const missing = findMissingWrites(disk, ownPath, walDirectory);
  if (missing?.kind !== "lost-page" || !missing.isInLog) return state.reason;
  const error = await copyFile(parts, ownPath, clock);
  if (error === null) discardLostCommitOfCopy(parts, path, walDirectory);
  return error;
}

/** A running member may not open its corrupt file again, so it stops only for a copy that is known to fit its log. */
async function check(
  { disk, clock, isCancelled, walDirectory }: FetchParts,
  path: string,
): Promise<VerifiedDatabase | Mismatch> {
  const nextTurn = (): Promise<void> => new Promise((resolve) => clock.soon(resolve));
  const steps = beforeEachStep(verifyDatabase(disk, path), () => {
    if (isCancelled()) throw new Cancelled();
  });
  const verified = await paced({ nextTurn }, steps);
  if (typeof verified === "string") return unusable(verified);
  const comparison = compareWithLog(verified, disk, walDirectory);
  return "reason" in comparison ? comparison : verified;
}
