/**
 * Contains corruption of this member's database file. The error may have interrupted any change of
 * the state in memory, so from the first one on the member applies no entry and commits nothing. Its
 * log is not affected: it keeps voting and acknowledging entries, so that the cluster keeps its
 * quorum, but it gives leadership away.
 *
 * Until its database is replaced, the member rejects writes and serves the reads that touch no corrupt
 * page. A linearizable read also requires that the cluster has changed nothing since.
 */

import { EtcdError, GrpcCode } from "../../api/index.ts";
import { CORRUPT_DATABASE } from "../../base/error-texts.ts";
import { rebuildAdvice } from "../../base/recovery-advice.ts";
import {
  type Corruption,
  type Database,
  DatabaseDamage,
  isCorruption,
} from "../../database/index.ts";
import type { Clock, Logger } from "../../io/index.ts";
import type { RaftNode } from "../replication/raft-node.ts";
import { corruptionFields } from "./corruption-fields.ts";

const REPAIRING =
  "this member is fetching a new copy from its peers or its archive; " +
  "if it logs that none has an intact one, restore a backup";
const RESTORE =
  "this member has no peers and rejects writes until it has recovered from its write-ahead log; " +
  `if it logs that this failed, check the disk and restore a snapshot: ${rebuildAdvice()}`;

const errMissedRestore = new EtcdError(
  GrpcCode.Unavailable,
  "etcdserver: this member has missed a restore, and is fetching the restored database",
);

/**
 * The member has received the entry of a restore, but was absent when the image was distributed. It needs the
 * database of a peer just as a corrupt member does, but nothing is wrong with its disk.
 */
export class MissedRestore extends DatabaseDamage {
  override name = "MissedRestore";
}

/**
 * Errors that a guard has seen. Work of a stopped member may still throw one after the process has
 * started the next member, which must not take it for its own.
 */
const reported = new WeakSet<Corruption>();

export interface CorruptionGuardParts {
  readonly database: Pick<Database, "freeze" | "watchDamage">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly node: Pick<RaftNode, "appliedIndex" | "commit" | "entriesFrom" | "storage">;
  /** Returns whether the member has a peer or an archive to fetch a database from. */
  readonly hasSource: () => boolean;
  /** Returns whether a committed entry may be half applied. */
  readonly isApplying: () => boolean;
}

export class CorruptionGuard {
  /** First corruption that was found, or null. */
  cause: Corruption | null = null;
  /** Error for rejected requests; null while no corruption is known. */
  rejection: EtcdError | null = null;
  /** Whether reads are still served although there is a rejection. */
  servesReads = false;
  readonly #parts: CorruptionGuardParts;
  readonly #listeners: ((error: EtcdError) => void)[] = [];
  #onFirst: ((cause: Corruption) => void) | null = null;
  /** Last entry that is known to leave the frozen state as it is. */
  #unchangedIndex = 0;

  constructor(parts: CorruptionGuardParts) {
    this.#parts = parts;
  }

  /** Returns the description for health checks and metrics, or null if the database is not corrupt. */
  report(): string | null {
    return this.rejection === errMissedRestore ? null : (this.rejection?.message ?? null);
  }

  /** Starts to contain corruption. Without this call, it is thrown like any other error. */
  activate(onFirst: (cause: Corruption) => void): void {
    this.#onFirst = onFirst;
    // This also reports errors that the code above the database catches.
    this.#parts.database.watchDamage((damage) => this.contain(damage));
  }

  /** Adds a listener that fails waiting calls. It is called in the turn after each corruption. */
  onCorruption(listener: (error: EtcdError) => void): void {
    this.#listeners.push(listener);
  }

  /** Returns true if the error is corruption that this guard has taken care of. */
  contain(error: unknown): boolean {
    const onFirst = this.#onFirst;
    if (onFirst === null || !isCorruption(error)) return false;
    if (reported.has(error)) return true;
    reported.add(error);
    const isFirst = this.cause === null;
    if (isFirst) this.#freeze(error);
    // The caller may be in the middle of anything, so all other work waits for the next turn.
    this.#parts.clock.soon(() => {
      for (const listener of this.#listeners) listener(this.rejection!);
      if (isFirst) onFirst(error);
    });
    return true;
  }

  /** Returns the response for a call that has thrown `error`. Anything but corruption is rethrown. */
  errorOf(error: unknown): EtcdError {
    if (!this.contain(error)) throw error;
    return this.#describe(error as Corruption);
  }

  /**
   * Returns the error for a read that must see all entries up to `index`, or null if the frozen state
   * will do. The empty entries with which leaders begin their terms need not be applied.
   */
  rejectionAt(index: number): EtcdError | null {
    const { node } = this.#parts;
    if (!this.servesReads) return this.rejection;
    while (this.#unchangedIndex < index) {
      const next = this.#unchangedIndex + 1;
      const isLoaded = next <= node.commit() && next >= node.storage.firstLoadedIndex();
      if (!isLoaded || node.entriesFrom(next, 0)[0]?.data.length !== 0) return this.rejection;
      this.#unchangedIndex = next;
    }
    return null;
  }

  #freeze(cause: Corruption): void {
    const { database, logger, node, hasSource, isApplying } = this.#parts;
    database.freeze();
    this.#unchangedIndex = node.appliedIndex();
    this.cause = cause;
    this.rejection = this.#describe(cause);
    this.servesReads = !isApplying();
    if (this.rejection === errMissedRestore) {
      logger.info("missed the image of a restore; fetching the restored database");
      return;
    }
    const fields = { ...corruptionFields(cause), "what-to-do": hasSource() ? REPAIRING : RESTORE };
    logger.error("found corruption in the database file", fields);
  }

  /** The text names no keys, because every client can read it. */
  #describe(cause: Corruption): EtcdError {
    if (cause instanceof MissedRestore && this.#parts.hasSource()) return errMissedRestore;
    const { path, page, reason } = corruptionFields(cause);
    const place = page === undefined ? path : `${path}: page ${page}`;
    const text = `etcdserver: ${CORRUPT_DATABASE}: ${place}: ${reason}`;
    // Clients retry reads on another member after the code Unavailable.
    return this.#parts.hasSource()
      ? new EtcdError(GrpcCode.Unavailable, `${text}; ${REPAIRING}`)
      : new EtcdError(GrpcCode.DataLoss, `${text}; ${RESTORE}`);
  }
}
