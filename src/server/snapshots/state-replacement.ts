/**
 * Makes a received snapshot this member's state while the member serves. No other part swaps the
 * database (etcd#20271); a restore uses `replaceNow`.
 *
 * At the beginning the file is complete and durable beside the database, and the log refers to it
 * durably (`replaceBySnapshot`, hard state, flush). From then on it counts as the state: after a
 * crash the next start finishes the work (adopt-snapshot.ts). The steps are:
 *
 *   1 the file is renamed to the database's name, durably; open handles keep using the old, now nameless file
 *   2 key index and leases of the new state are loaded in slices, while reads are served from the old state;
 *     usually the receiver has built the key index already
 *   3 once no commit is running, the database, store, leases, members, alarms, applied index and watchers change to
 *     the new state within one turn of the event loop
 *
 * If memory runs out in step 2, the installation stays unfinished and the member restarts, because a
 * start loads only the new state.
 *
 * Long work continues meanwhile. Snapshots and hashes keep the old file open until they end. Ranges
 * read at their pinned revision, which the new state contains too. Compaction and defragmentation
 * continue with the new state. A checkpoint of the index is abandoned.
 */

import type { Steps } from "../../base/budget.ts";
import { once } from "../../base/once.ts";
import { Database, isCorruption } from "../../database/index.ts";
import {
  type Background,
  type Clock,
  DiskError,
  type DiskFile,
  type LogFields,
  type Logger,
} from "../../io/index.ts";
import { type Store, StoreLoader } from "../../mvcc/index.ts";
import type { WatchHub } from "../../mvcc/watch/index.ts";
import type { SnapshotMetadata } from "../../raft/index.ts";
import type { AuthStore } from "../../state/auth/index.ts";
import type { Alarms, Membership } from "../../state/cluster/index.ts";
import type { LeaseLoader, Lessor } from "../../state/lease/index.ts";
import type { StateMachine } from "../../state/machine/index.ts";
import { type ReceivedSnapshots, switchDatabaseInBackground } from "../../storage/index.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";

export interface StateReplacementParts {
  readonly files: ReceivedSnapshots;
  readonly databasePath: string;
  readonly pageCacheBytes: number;
  /** Returns an unpredictable seed for the new key index. */
  readonly hashSeed: () => number;
  readonly database: Database;
  readonly store: Store;
  readonly lessor: Lessor;
  readonly membership: Membership;
  readonly alarms: Alarms;
  readonly auth: AuthStore;
  readonly stateMachine: StateMachine;
  readonly hub: WatchHub;
  readonly background: Background;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Ends the process, because the state that the log refers to cannot be opened. */
  readonly onDiskFailure: (error: DiskError) => void;
  readonly memory: Pick<MemoryGuard, "isExhausted">;
  /** Restarts the member. Absent if it cannot restart, in which case step 2 always continues. */
  readonly onTooLarge?: (() => void) | undefined;
}

interface Installation {
  readonly metadata: SnapshotMetadata;
  readonly done: () => void;
}

/** Loads key index and leases from the new database before anything changes. */
export class Loading {
  readonly rows: StoreLoader;
  readonly leases: LeaseLoader;
  #phase: "rows" | "leases" | "keys of leases";

  constructor(
    { hashSeed, lessor }: StateReplacementParts,
    next: Database,
    loaded: StoreLoader | null,
  ) {
    this.rows = loaded ?? new StoreLoader({ database: next, hashSeed: hashSeed() });
    this.#phase = loaded === null ? "rows" : "leases";
    this.leases = lessor.loaderOf(next);
  }

  /**
   * Loads some rows. Returns true when everything is loaded. Throws DatabaseDamage, TreeDamage or
   * DiskError.
   */
  step(): boolean {
    switch (this.#phase) {
      case "rows":
        if (this.rows.step()) this.#phase = "leases";
        return false;
      case "leases":
        if (this.leases.step()) this.#phase = "keys of leases";
        return false;
      case "keys of leases":
        return this.rows.leaseStep((key, id) => this.leases.attach(key, id));
    }
  }
}

export class StateReplacement {
  readonly #parts: StateReplacementParts;
  /** Snapshots that must become the state. The first one is being installed. */
  readonly #installations: Installation[] = [];
  /** File of the next database, until that is open. */
  #opening: DiskFile | null = null;
  #next: Database | null = null;
  #loading: Loading | null = null;
  #startMs = 0;
  #stopped = false;

  constructor(parts: StateReplacementParts) {
    this.#parts = parts;
  }

  /**
   * Makes a snapshot the state, and then calls `done`. The log must refer to it durably. Snapshots
   * are installed one after the other.
   */
  install(metadata: SnapshotMetadata, done: () => void): void {
    if (this.#stopped) return;
    this.#installations.push({ metadata, done: once(done) });
    if (this.#installations.length === 1) this.#start();
  }

  /** Begins to load a database for `replaceNow`. */
  loadingOf(next: Database): Loading {
    return new Loading(this.#parts, next, null);
  }

  /**
   * Makes a loaded database the state. It must have the database's name, and no commit may be running.
   * Unless `withUsers` is set, it must have the current users and roles.
   */
  replaceNow(next: Database, loading: Loading, withUsers: boolean): void {
    const { database } = this.#parts;
    database.suspend(() => {
      this.#swap(next, loading, withUsers);
      database.resume();
    });
  }

  /** Stops the installation. The next start finishes it. */
  stop(): void {
    this.#stopped = true;
    this.#installations.length = 0;
    this.#opening?.close();
    this.#opening = null;
    this.#parts.files.discardLoader();
    this.#loading?.rows.discard();
    this.#loading = null;
    this.#next?.close();
    this.#next = null;
  }

  #start(): void {
    const { clock, logger, stateMachine } = this.#parts;
    const { metadata } = this.#installations[0]!;
    this.#startMs = clock.monotonicMs();
    logger.info("applying snapshot", indexFields(stateMachine.appliedIndex(), metadata));
    this.#orFail(() => this.#open(metadata));
  }

  #startLoading(index: number): void {
    const { background, memory, onTooLarge } = this.#parts;
    const steps = this.#load(index);
    background.add(() => {
      if (this.#stopped) return false;
      if (onTooLarge !== undefined && memory.isExhausted()) {
        onTooLarge();
        return false;
      }
      const step = this.#orFail(() => steps.next());
      if (step?.done === true) this.#swapWhenIdle(step.value);
      return step?.done === false;
    });
  }

  /** Does step 1 and opens the new file. */
  #open({ index }: SnapshotMetadata): void {
    const { files, databasePath, onDiskFailure } = this.#parts;
    const { disk } = files;
    switchDatabaseInBackground(disk, files.pathOf(index), databasePath, (error) => {
      if (error !== null) onDiskFailure(error);
      else if (!this.#stopped) this.#startLoading(index);
    });
    const file = disk.open(databasePath);
    if (!file.tryLock()) {
      throw new DiskError(
        "lock",
        databasePath,
        "",
        "the received database is locked by another process",
      );
    }
    this.#opening = file;
  }

  /** Does step 2. */
  *#load(index: number): Steps<Loading> {
    const { files, databasePath, pageCacheBytes, logger, onDiskFailure } = this.#parts;
    this.#next = yield* Database.openSteps({
      file: this.#opening!,
      isSynced: true,
      pageCacheBytes,
      onFailure: onDiskFailure,
    });
    this.#opening = null;
    logger.info("applySnapshot: opened snapshot backend", { path: databasePath });
    const loading = new Loading(this.#parts, this.#next, files.claimLoader(index));
    this.#loading = loading;
    while (!loading.step()) yield;
    return loading;
  }

  #swapWhenIdle(loading: Loading): void {
    const { database } = this.#parts;
    database.suspend(() => {
      if (!this.#stopped) this.#swapSnapshot(loading);
      database.resume();
      if (!this.#stopped) this.#ended();
    });
  }

  #swapSnapshot(loading: Loading): void {
    const next = this.#next!;
    this.#loading = null;
    this.#next = null;
    this.#swap(next, loading, true);
  }

  /** Replaces all parts of the state within one turn, so that no request sees a mixture. */
  #swap(next: Database, { rows, leases }: Loading, withUsers: boolean): void {
    const { database, store, lessor, membership, alarms, auth, hub } = this.#parts;
    database.replaceBy(next);
    // Derived facts are computed again, as at a start (etcd#14571).
    store.replaceBy(rows);
    lessor.replaceBy(leases);
    membership.reload();
    alarms.reload();
    this.#parts.stateMachine.reload();
    // This also drops all simple tokens.
    if (withUsers) auth.reload();
    hub.onStoreReplaced();
  }

  #ended(): void {
    const { files, clock, logger, store } = this.#parts;
    const { metadata, done } = this.#installations[0]!;
    files.settle(metadata.index);
    logger.info("applied snapshot", {
      ...indexFields(metadata.index, metadata),
      "applied-index": metadata.index,
      "current-rev": store.revision(),
      took: `${(clock.monotonicMs() - this.#startMs).toFixed(3)}ms`,
    });
    // The installation stays in the list until it is reported. Raft may request the next one within
    // this call, and that one must wait.
    done();
    this.#installations.shift();
    if (this.#installations.length > 0) this.#start();
  }

  /** Runs the action. Returns null after a failure, which ends the process. */
  #orFail<T>(action: () => T): T | null {
    try {
      return action();
    } catch (error) {
      const isDamage = isCorruption(error);
      if (!isDamage && !(error instanceof DiskError)) throw error;
      const { databasePath, onDiskFailure } = this.#parts;
      const failure = isDamage ? new DiskError("open", databasePath, "", error.message) : error;
      onDiskFailure(failure);
      return null;
    }
  }
}

/** Returns etcd's log fields. The database serves as the snapshot, so both have the same index. */
function indexFields(appliedIndex: number, { index, term }: SnapshotMetadata): LogFields {
  return {
    "current-snapshot-index": appliedIndex,
    "current-applied-index": appliedIndex,
    "incoming-leader-snapshot-index": index,
    "incoming-leader-snapshot-term": term,
  };
}
