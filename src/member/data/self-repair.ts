/**
 * Repairs a member whose database file is corrupt, without an operator and without ending the
 * process. The member fetches an intact database (server/corruption/fetch-database.ts), and the supervisor
 * installs it between two starts. The log, term and vote are kept, so raft sees only a restart.
 *
 * A running member takes part in raft while it fetches. It serves intact reads, and sends its clients
 * away only while a peer's copy arrives, because that peer can serve them. A member that finds the
 * corruption while it opens its files only connects to its peers.
 */
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { type MemberPaths, memberPaths } from "../../base/member-paths.ts";
import {
  type Corruption,
  DatabaseDamage,
  DatabaseImage,
  isCorruption,
} from "../../database/index.ts";
import { freeMemoryBytes, pause } from "../../io/index.ts";
import {
  corruptionFields,
  type FetchParts,
  fetchDatabase,
  MissedRestore,
  rejectRepairs,
} from "../../server/index.ts";
import { type Member as ClusterMember, parseInitialCluster } from "../../state/cluster/index.ts";
import {
  DivergenceRecords,
  fetchedPath,
  hasSegments,
  installDatabase,
  type MemberLocks,
  RemovedMember,
  repairPeers,
  storedMembersOf,
  takeDataDirectory,
  type VerifiedDatabase,
} from "../../storage/index.ts";
import { verifyLog, WalDamage, type WalReport } from "../../wal/index.ts";
import type { Ending, RunningMember } from "../running-member.ts";
import type { Start } from "../start-member.ts";

/** Corruption within this time after a repair delays the next one, up to BACKOFF_MS_MAX. */
const RELAPSE_MS = 600_000;
const BACKOFF_MS_MIN = 1000;
const BACKOFF_MS_MAX = 60_000;
/**
 * Attempts to learn the members from a peer, one each second, if the database cannot name them. The other sources are
 * tried after each series.
 */
const MEMBER_LIST_ATTEMPTS = [3, 60];
/** Rounds over all peers until a running member accepts a database that is older than its own. */
const CURRENT_COPY_ROUNDS = 4;
/** Memory that a restore of the archive needs besides its key index and its page cache. */
const RESTORE_BYTES = 128 << 20;

/** The peers that have another history. A running member must learn of a new one at once. */
interface Divergence {
  readonly records: DivergenceRecords;
  record(peer: bigint, index: number): void;
}

interface Search extends Pick<FetchParts, "peers" | "indexMin" | "isCancelled" | "roundsMax"> {
  /** Absent if the member is closed. */
  readonly divergence?: Divergence;
  readonly onReceiving?: FetchParts["onReceiving"];
  /** See `ArchiveCopyParts.obstacle`. */
  readonly archiveObstacle?: () => string | null;
}

/** Repairs that this process has made until now. */
export interface RepairHistory {
  readonly count: number;
  /** Length of the latest series of repairs that each followed the previous one within RELAPSE_MS. */
  readonly streak: number;
}

export const NO_REPAIRS: RepairHistory = { count: 0, streak: 0 };

export class SelfRepair {
  readonly #parts: Start;
  readonly #locks: MemberLocks;
  readonly #history: RepairHistory;
  readonly #paths: MemberPaths;
  readonly #startMs: number;
  readonly #found = Promise.withResolvers<Corruption>();

  constructor(start: Start, locks: MemberLocks, history: RepairHistory) {
    const { dataDirectory, walDirectory, clock } = start.options;
    this.#parts = start;
    this.#locks = locks;
    this.#history = history;
    this.#paths = memberPaths(dataDirectory, walDirectory);
    this.#startMs = clock.monotonicMs();
  }

  /** Called by the member when it has found corruption. */
  readonly onCorruption = (cause: Corruption): void => this.#found.resolve(cause);

  /** Resolves with the first corruption that the running member finds. */
  get corruption(): Promise<Corruption> {
    return this.#found.promise;
  }

  hasSource(running: RunningMember): boolean {
    return this.#parts.archive !== null || peersOf(running).length > 0;
  }

  /** Fetches a database for a member that could not be opened. Throws `cause` if there is no source. */
  async fetchForUnopened(cause: Corruption): Promise<Ending> {
    const { config, options } = this.#parts;
    options.logger.error("found corruption in the database file", corruptionFields(cause));
    if (config["force-new-cluster"]) throw cause;
    this.#lock(cause);
    const log = this.#usableLog();
    const { memberId, clusterId } = log.metadata!;
    for (const attempts of MEMBER_LIST_ATTEMPTS) {
      const members =
        this.#storedMembers(memberId) ?? (await this.#remoteMembers(clusterId, attempts));
      const others = repairPeers(members ?? [], memberId);
      const fetched = await (others.length > 0
        ? this.#fetchWithPeers(cause, log, others)
        : this.#fetchWithoutPeers(cause, log));
      if (fetched !== null) return { kind: "repair", cause, fetched };
      if (members !== null) break;
    }
    throw cause;
  }

  /** Tries all sources for a closed member until one has a copy. Throws RemovedMember. */
  async #fetchWithPeers(
    cause: Corruption,
    log: WalReport,
    others: readonly ClusterMember[],
  ): Promise<VerifiedDatabase> {
    const { options, peers } = this.#parts;
    const { transport } = options;
    const { memberId, clusterId } = log.metadata!;
    let isRemoved = false;
    peers.identify!(memberId, clusterId);
    transport.setPeers(others);
    transport.start({
      receive: () => {},
      unreachable: () => {},
      beginSnapshot: () => null,
      request: rejectRepairs,
      removed: () => {
        isRemoved = true;
      },
    });
    const fetched = await this.#fetch(cause, {
      peers: others.map(({ id }) => id),
      indexMin: () => log.previous.index,
      isCancelled: () => isRemoved,
    });
    transport.stop();
    if (fetched === null) throw new RemovedMember(memberId);
    return fetched;
  }

  /** Fetches a database for a member that is open. Returns null if the member stops in the meantime. */
  async fetchForRunning(running: RunningMember, cause: Corruption): Promise<Ending | null> {
    // A current copy saves the replay of the log. But a peer that needs a snapshot never catches up
    // while all others are corrupt, so any copy from which the log continues is accepted later.
    // A copy from before a missed restore would only lead to the same entry again.
    const hasMissedRestore = cause instanceof MissedRestore;
    let index = running.member.node.appliedIndex() + (hasMissedRestore ? 1 : 0);
    const indexMin = (failedRounds: number): number => {
      if (failedRounds === CURRENT_COPY_ROUNDS && !hasMissedRestore) {
        const { disk, walDirectory } = this.#parts.options;
        index = Math.min(index, verifyLog(disk, walDirectory).previous.index);
      }
      return index;
    };
    const fetched = await this.#fetch(cause, {
      peers: peersOf(running),
      divergence: running.member.parts.divergence,
      indexMin,
      isCancelled: () => running.isStopping,
      onReceiving: (isReceiving) => running.setReceivingDatabase(isReceiving),
      archiveObstacle: () => {
        if (hasMemoryForRestore(running)) return null;
        const reason =
          "the member must stop first, because a restore does not fit into memory beside it";
        this.#parts.options.logger.warn(reason);
        running.end({ kind: "repair", cause, fetched: null });
        return reason;
      },
    });
    return fetched && { kind: "repair", cause, fetched };
  }

  /**
   * Replaces the database of the closed member, and returns the history for the next one. If the
   * copy does not fit the log, nothing changes, and the next start tries again.
   */
  async install(given: VerifiedDatabase | null, cause: Corruption): Promise<RepairHistory> {
    const { disk, logger } = this.#parts.options;
    this.#lock(cause);
    const log = this.#usableLog();
    const fetched = given ?? (await this.#fetchWithoutPeers(cause, log));
    if (fetched === null) return { ...this.#history, streak: this.#streak() + 1 };
    const result = await installDatabase(disk, this.#paths, fetched, () => {
      // Windows does not replace an open file.
      if (process.platform === "win32") this.#locks.release();
    });
    const isRepair = !(cause instanceof MissedRestore);
    if (typeof result === "string") {
      this.#locks.abandonReplaced(this.#paths.databasePath);
      this.#lock(cause);
      logger.info(
        `replaced the ${isRepair ? "corrupt" : "outdated"} database; restarting the member`,
      );
    } else
      logger.warn("the fetched database does not match the write-ahead log", {
        error: result.reason,
      });
    return { count: this.#history.count + (isRepair ? 1 : 0), streak: this.#streak() + 1 };
  }

  /** Tries each source once for a closed member. Its caller may then exit, as any start that needs the archive does. */
  #fetchWithoutPeers(cause: Corruption, { previous }: WalReport): Promise<VerifiedDatabase | null> {
    const isCancelled = (): boolean => false;
    return this.#fetch(cause, {
      peers: [],
      indexMin: () => previous.index,
      isCancelled,
      roundsMax: 1,
    });
  }

  async #fetch(cause: Corruption, search: Search): Promise<VerifiedDatabase | null> {
    const { options, archive } = this.#parts;
    const { disk, clock, logger, transport } = options;
    const { peers, isCancelled, onReceiving = () => {}, archiveObstacle = () => null } = search;
    const delayMs = this.#delayMs();
    if ((peers.length > 0 || archive !== null) && !(cause instanceof MissedRestore)) {
      const source = peers.length > 0 ? "a peer" : "the archive";
      logger.warn(`repairing the database from ${source}`, { delay: `${delayMs}ms` });
    }
    await pause(clock, delayMs);
    const copyFromArchive = async (indexMin: number): Promise<string | null> =>
      (await import("./archive-copy.ts")).copyFromArchive({
        options,
        openArchive: () => archive!.open(),
        indexMin,
        obstacle: archiveObstacle,
        isCancelled,
      });
    const divergence = search.divergence ?? this.#storedDivergence();
    return fetchDatabase({
      ...search,
      disk,
      clock,
      logger,
      transport,
      path: fetchedPath(this.#paths),
      walDirectory: options.walDirectory,
      ownPath: cause instanceof DatabaseDamage ? null : this.#paths.databasePath,
      copyFromArchive: archive && copyFromArchive,
      walSegmentBytes: options.walSegmentBytes,
      obstacle: (peer) => divergence.records.repairObstacle(peer),
      onDiverged: (peer) => divergence.record(peer, 0),
      onReceiving,
    });
  }

  #storedDivergence(): Divergence {
    const records = new DivergenceRecords(this.#parts.options.disk, this.#paths.dataDirectory);
    return { records, record: (peer, index) => records.add(peer, index) };
  }

  #delayMs(): number {
    const streak = this.#streak();
    return streak === 0 ? 0 : backoffDelayMs(streak - 1, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
  }

  #streak(): number {
    const elapsedMs = this.#parts.options.clock.monotonicMs() - this.#startMs;
    return elapsedMs < RELAPSE_MS ? this.#history.streak : 0;
  }

  /** Holds the locks of the database and the log. Throws `cause` if another process has one. */
  #lock(cause: Corruption): void {
    const { disk, lockObserver: owner } = this.#parts.options;
    const { databasePath, walDirectory } = this.#paths;
    if (!hasSegments(this.#parts.options)) throw cause;
    this.#locks.hold();
    const onConflict = (): never => {
      throw cause;
    };
    const { database, logLock } = takeDataDirectory({
      disk,
      databasePath,
      walDirectory,
      access: "create",
      owner,
      onConflict,
    });
    logLock?.close();
    database?.close();
  }

  /**
   * Throws WalDamage unless the log has its hard state and is intact after some entry. A database that has
   * applied this entry then keeps all of the member's promises.
   */
  #usableLog(): WalReport {
    const { disk, walDirectory, logger } = this.#parts.options;
    const report = verifyLog(disk, walDirectory);
    const { verdict, finding, passedDamage } = report;
    if (verdict === "damaged") throw new WalDamage(finding!.file, finding!.offset, finding!.reason);
    if (passedDamage !== null) {
      const { file: path, offset, reason } = passedDamage;
      logger.error("found corruption in the write-ahead log", { path, offset, reason });
    }
    return report;
  }

  /**
   * Returns the members in the database, or null if it has none or their pages are corrupt. It also returns null if
   * no other member had started yet, because the file may have fallen back to a state from before they did.
   */
  #storedMembers(memberId: bigint): readonly ClusterMember[] | null {
    const image = DatabaseImage.open(this.#parts.options.disk, this.#paths.databasePath);
    if (typeof image === "string") return null;
    try {
      const { members } = storedMembersOf(image);
      return members.length === 1 || repairPeers(members, memberId).length > 0 ? members : null;
    } catch (error) {
      if (!isCorruption(error)) throw error;
      return null;
    } finally {
      image.close();
    }
  }

  /** Requests the list of members from the other members in --initial-cluster. Returns null if none responds. */
  async #remoteMembers(
    clusterId: bigint,
    attempts: number,
  ): Promise<readonly ClusterMember[] | null> {
    const { config, options, listMembers } = this.#parts;
    if (parseInitialCluster(config["initial-cluster"]).size < 2) return [];
    for (let attempt = 0; attempt < attempts; attempt++) {
      const remote = await listMembers();
      if (remote !== undefined) return remote.clusterId === clusterId ? remote.members : [];
      await pause(options.clock, 1000);
    }
    return null;
  }
}

function peersOf({ member }: RunningMember): bigint[] {
  return repairPeers(member.state.membership.members(), member.memberId).map(({ id }) => id);
}

function hasMemoryForRestore({ member }: RunningMember): boolean {
  const { memory, pageCacheBytes } = member.options;
  const neededBytes = RESTORE_BYTES + pageCacheBytes + 2 * member.state.store.indexBytes();
  return neededBytes <= freeMemoryBytes(memory, member.parts.memory.limitBytes);
}
