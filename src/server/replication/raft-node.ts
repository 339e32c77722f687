/**
 * Holds this member's raft core and the part of its log that is in memory, and reports changes of
 * leadership. `RaftLoop` drives it, and services see it as a `NodeView`.
 */

import type { Database } from "../../database/index.ts";
import type { Clock, Disk, Logger } from "../../io/index.ts";
import { type Entry, RaftMember, type RaftOptions } from "../../raft/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import type { Bootstrapped } from "../../storage/index.ts";
import { ElectionLog } from "./election-log.ts";
import { compactTo, type LogRetentionLimits, unloadedBytesMax } from "./log-retention.ts";
import type { Leadership, NodeView } from "./node-view.ts";
import { StoredLog } from "./stored-log.ts";

export interface RaftNodeOptions {
  readonly storage: Bootstrapped;
  readonly settings: Omit<
    RaftOptions,
    "memberId" | "storage" | "hardState" | "configuration" | "appliedIndex"
  >;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly disk: Disk;
  readonly walDirectory: string;
}

export class RaftNode implements NodeView {
  readonly memberId: bigint;
  readonly raft: RaftMember;
  readonly storage: StoredLog;
  leaderChanges = 0;
  /** Time when this member last learned of a new leader; -Infinity if it never did. */
  leaderSinceMs = Number.NEGATIVE_INFINITY;
  /** Start of the time without a known leader; Infinity while there is one. */
  leaderlessSinceMs = Number.NEGATIVE_INFINITY;
  readonly #logger: Logger;
  readonly #electionLog: ElectionLog;
  readonly #clock: Clock;
  readonly #listeners: ((news: Leadership) => void)[] = [];
  readonly #database: Database;
  #told: Leadership = { term: 0, leader: 0n, isLeading: false };

  constructor({ storage, settings, clock, logger, disk, walDirectory }: RaftNodeOptions) {
    const { memberId, hardState, configuration, database } = storage;
    this.memberId = memberId;
    this.#clock = clock;
    this.#logger = logger;
    this.#electionLog = new ElectionLog(logger, memberId);
    this.#database = database;
    const appliedIndex = database.appliedIndex();
    this.storage = new StoredLog(storage, disk, walDirectory);
    this.storage.setBaseIndex(storage.baseIndex);
    // The database serves as a snapshot for followers. It may be ahead of the first entries in
    // memory.
    this.storage.saveSnapshot({
      index: appliedIndex,
      term: database.appliedTerm(),
      configuration,
    });
    this.raft = new RaftMember({
      ...settings,
      memberId,
      hardState,
      configuration,
      storage: this.storage,
      appliedIndex,
    });
  }

  term(): number {
    return this.raft.term;
  }

  leader(): bigint {
    return this.raft.leader;
  }

  isLeader(): boolean {
    return this.raft.role === "leader";
  }

  commit(): number {
    return this.raft.commit;
  }

  lastIndex(): number {
    return this.raft.lastIndex;
  }

  entriesFrom(index: number, bytesMax: number): readonly Entry[] {
    return this.raft.entriesFrom(index, bytesMax);
  }

  /**
   * Returns the last index that the state machine has applied, including uncommitted database
   * writes.
   */
  appliedIndex(): number {
    return this.#database.appliedIndex();
  }

  onLeadership(listener: (news: Leadership) => void): void {
    this.#listeners.push(listener);
  }

  /** Tells raft that a member is down, and logs it if a fast failover begins. */
  reportDown(member: bigint, connected: readonly bigint[]): void {
    const { raft } = this;
    const { leader } = raft;
    raft.reportDown(member, connected);
    if (raft.leader === leader) return;
    this.#logger.warn("the leader is down; starting a fast failover", {
      "local-member-id": this.memberId,
      term: raft.term,
      "old-leader": hexId(leader),
    });
  }

  /** Tells raft that everything up to `index` is applied. */
  applied(index: number): void {
    this.raft.applied(index);
  }

  /**
   * Returns whether a read that begins now may be served from this member's state without asking
   * others. In lease mode the loop must deliver the due ticks first.
   */
  canReadNow(): boolean {
    const index = this.raft.readableIndex();
    return index >= 0 && this.appliedIndex() >= index;
  }

  /** Returns the memory of the entries that the database does not hold durably yet. */
  backlogBytes(): number {
    return this.storage.bytesAfter(this.storage.snapshot()?.index ?? 0);
  }

  /**
   * Drops entries from memory that the database holds durably and nobody will soon need. Readers of
   * the log need the entries after `neededAfter`, and a member that returns may need those after `wantedAfter`.
   */
  compact(
    durable: { readonly index: number; readonly term: number },
    neededAfter: number,
    wantedAfter: number,
    limits: LogRetentionLimits,
  ): void {
    const { raft, storage } = this;
    storage.saveSnapshot({ ...durable, configuration: raft.configuration });
    const log = {
      firstIndex: storage.firstLoadedIndex(),
      // Raft's applied index is used, because raft still reads the entries of a slice until all of
      // them are applied.
      appliedIndex: raft.status().applied,
      durableIndex: durable.index,
      neededAfter,
      bytes: storage.bytes,
      bytesOf: (index: number) => storage.bytesOf(index),
    };
    const bytesMax = unloadedBytesMax(this.#database.sizeBytes());
    storage.dropFromMemory(compactTo(log, limits), neededAfter, wantedAfter, bytesMax);
  }

  /** Notifies the listeners if leadership has changed since the last call. */
  noteChanges(): void {
    const { raft } = this;
    this.#electionLog.note(raft);
    const isLeading = raft.role === "leader" && this.appliedIndex() >= raft.termStartIndex;
    const told = this.#told;
    if (raft.leader === told.leader && raft.term === told.term && isLeading === told.isLeading) {
      return;
    }
    const news: Leadership = { term: raft.term, leader: raft.leader, isLeading };
    this.#told = news;
    if (news.leader !== told.leader) this.#noteLeader(news, told);
    for (const listener of this.#listeners) listener(news);
  }

  #noteLeader(news: Leadership, before: Leadership): void {
    const fields = { "local-member-id": this.memberId, term: news.term };
    if (news.leader === 0n) {
      this.leaderlessSinceMs = this.#clock.monotonicMs();
      this.#logger.info("lost leader", { ...fields, "old-leader": hexId(before.leader) });
      return;
    }
    this.leaderChanges++;
    this.leaderlessSinceMs = Number.POSITIVE_INFINITY;
    this.leaderSinceMs = this.#clock.monotonicMs();
    this.#logger.info("elected leader", { ...fields, leader: hexId(news.leader) });
  }
}
