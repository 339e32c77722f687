/**
 * Repairs a member whose database file is corrupt, without an operator and without ending the
 * process. The member fetches the database of a peer, puts it in the place of its own, and starts
 * again. Its log, term and vote are kept, so raft sees only a restart.
 *
 * A running member takes part in raft while it fetches, but serves no clients. A member that finds
 * the corruption while it opens its files only connects to its peers.
 *
 * A member also restarts in this way if a received snapshot does not fit into memory beside its
 * current state. The start then adopts the snapshot, as it does after a crash.
 */
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { type MemberPaths, memberPaths } from "../../base/member-paths.ts";
import { type Corruption, DatabaseImage, isCorruption } from "../../database/index.ts";
import { type DiskFile, pause } from "../../io/index.ts";
import {
  corruptionFields,
  type FetchedState,
  fetchDatabase,
  fetchedPath,
  hasSegments,
  installDatabase,
  type MemberOptions,
  RemovedMember,
  repairPeers,
  storedMembersOf,
} from "../../server/index.ts";
import { type Member as ClusterMember, parseInitialCluster } from "../../state/cluster/index.ts";
import { logLockPath, verifyLog, type WalReport } from "../../wal/index.ts";
import { fetchMemberList } from "../cluster/remote-cluster.ts";
import type { PeerSide } from "../network/peer-side.ts";
import type { MemberHost, RunningMember } from "../running-member.ts";
import type { Config } from "../settings/flag-table.ts";
import { DatabaseLock } from "./database-lock.ts";

/** Corruption within this time after a repair delays the next one, up to BACKOFF_MS_MAX. */
const RELAPSE_MS = 600_000;
const BACKOFF_MS_MIN = 1000;
const BACKOFF_MS_MAX = 60_000;
/** Attempts to learn the members from a peer, one each second, if the database cannot name them. */
const MEMBER_LIST_ATTEMPTS = 60;
/** Rounds over all peers until a running member accepts a database that is older than its own. */
const CURRENT_COPY_ROUNDS = 4;

/** Repairs that this process has made until now. */
export interface RepairHistory {
  readonly count: number;
  /** Length of the latest series of repairs that each followed the previous one within RELAPSE_MS. */
  readonly streak: number;
  /** Lock that each repair passes on to the restarted member. */
  readonly lock: DatabaseLock;
}

export function noRepairs(): RepairHistory {
  return { count: 0, streak: 0, lock: new DatabaseLock() };
}

/** Starts the member again. `isForced` stands for --force-new-cluster. */
export type Restart = (
  host: MemberHost,
  history: RepairHistory,
  isForced?: boolean,
) => Promise<RunningMember>;

export interface SelfRepairParts {
  readonly config: Config;
  readonly options: MemberOptions;
  readonly host: MemberHost;
  readonly peers: PeerSide;
  readonly history: RepairHistory;
  readonly restart: Restart;
}

type RestartCause = Corruption | "large snapshot";

export class SelfRepair {
  readonly #parts: SelfRepairParts;
  readonly #paths: MemberPaths;
  readonly #startMs: number;
  readonly #found = Promise.withResolvers<RestartCause>();
  readonly #locked: DiskFile[] = [];

  constructor(parts: SelfRepairParts) {
    const { dataDirectory, walDirectory, clock } = parts.options;
    this.#parts = parts;
    this.#paths = memberPaths(dataDirectory, walDirectory);
    this.#startMs = clock.monotonicMs();
  }

  /** Called by the member when it has found corruption. */
  readonly onCorruption = (cause: Corruption): void => this.#found.resolve(cause);

  /** Called by the member when it has no memory to load a snapshot beside its current state. */
  readonly onSnapshotTooLarge = (): void => this.#found.resolve("large snapshot");

  /**
   * Watches over a member from its start on. Resolves like `serving`, or with the repaired member if
   * corruption comes first. Rejects if the member has no peers then.
   */
  async watch(running: RunningMember, serving: Promise<unknown>): Promise<RunningMember> {
    const early = await Promise.race([serving.then(() => null), this.#found.promise]);
    if (early === "large snapshot") return this.#restartForSnapshot(running);
    if (early !== null) {
      if (peersOf(running).length === 0) throw early;
      return this.#repairRunning(running, early);
    }
    this.#found.promise
      .then((cause) => {
        if (cause === "large snapshot") return this.#restartForSnapshot(running);
        return peersOf(running).length > 0 ? this.#repairRunning(running, cause) : null;
      })
      .catch(this.#parts.host.fail);
    return running;
  }

  /** Repairs a member that could not be opened. Throws `cause` if no peer can help. */
  async repairStopped(cause: Corruption): Promise<RunningMember> {
    const { options, peers, host } = this.#parts;
    const { transport, logger } = options;
    logger.error("found corruption in the database file", corruptionFields(cause));
    if (this.#parts.config["force-new-cluster"]) throw cause;
    this.#lock(cause);
    try {
      const log = this.#wholeLog(cause);
      const { memberId, clusterId } = log.metadata!;
      const members = this.#storedMembers() ?? (await this.#remoteMembers(clusterId));
      const others = repairPeers(members, memberId);
      if (others.length === 0) throw cause;
      let isRemoved = false;
      peers.identify!(memberId, clusterId);
      transport.setPeers(others);
      transport.start({
        receive: () => {},
        unreachable: () => {},
        beginSnapshot: () => null,
        request: () => {},
        removed: () => {
          isRemoved = true;
        },
      });
      const ids = others.map(({ id }) => id);
      const fetched = await this.#fetch(
        ids,
        () => log.previous.index,
        () => isRemoved,
      );
      transport.stop();
      if (fetched === null) throw new RemovedMember(memberId);
      await this.#install(fetched, log, cause);
    } finally {
      this.#unlock();
    }
    return this.#parts.restart(host, this.#historyAfterRepair());
  }

  /** Never resolves if the member is stopped in the meantime. */
  async #restartForSnapshot(running: RunningMember): Promise<RunningMember> {
    const { host, history, options, restart } = this.#parts;
    options.logger.warn(
      "not enough memory to load the snapshot alongside the current state; restarting to load it",
    );
    running.member.dropCheckpoint();
    history.lock.hold();
    await running.retire();
    if (!running.isStopRequested) return restart(hostAfter(running, host), history);
    history.lock.release();
    return Promise.withResolvers<RunningMember>().promise;
  }

  /** Never resolves if the member is stopped in the meantime, like a start that is interrupted. */
  async #repairRunning(running: RunningMember, cause: Corruption): Promise<RunningMember> {
    const { host } = this.#parts;
    const never = Promise.withResolvers<RunningMember>().promise;
    running.closeClients();
    // A current copy saves the replay of the log. But a peer that needs a snapshot never catches up
    // while all others are corrupt, so any copy from which the log continues is accepted later.
    let index = running.member.node.appliedIndex();
    const indexMin = (failedRounds: number): number => {
      if (failedRounds === CURRENT_COPY_ROUNDS) {
        const { disk, walDirectory } = this.#parts.options;
        index = Math.min(index, verifyLog(disk, walDirectory).previous.index);
      }
      return index;
    };
    const fetched = await this.#fetch(peersOf(running), indexMin, () => running.isStopRequested);
    if (fetched === null) return never;
    const { lock } = this.#parts.history;
    lock.hold();
    await running.retire();
    if (running.isStopRequested) {
      lock.release();
      return never;
    }
    this.#lock(cause);
    try {
      await this.#install(fetched, this.#wholeLog(cause), cause);
    } finally {
      this.#unlock();
    }
    if (running.isStopRequested) {
      lock.release();
      return never;
    }
    // The sockets of a supervisor are closed now. It passes them on again with the next process.
    if ((host.sockets ?? []).length > 0) host.stopped();
    return this.#parts.restart(hostAfter(running, host), this.#historyAfterRepair());
  }

  async #fetch(
    peers: readonly bigint[],
    indexMin: (failedRounds: number) => number,
    isCancelled: () => boolean,
  ): Promise<FetchedState | null> {
    const { disk, clock, logger, transport } = this.#parts.options;
    const delayMs = this.#delayMs();
    logger.warn("repairing the database from a peer", { delay: `${delayMs}ms` });
    await pause(clock, delayMs);
    const path = fetchedPath(this.#paths);
    return fetchDatabase({ disk, clock, logger, transport, peers, path, indexMin, isCancelled });
  }

  /** If the copy does not fit the log, nothing changes, and the next start tries again. */
  async #install(fetched: FetchedState, log: WalReport, cause: Corruption): Promise<void> {
    const { disk, logger } = this.#parts.options;
    const { lock } = this.#parts.history;
    const refusal = await installDatabase(disk, this.#paths, fetched, log, () => {
      this.#unlock();
      // Windows does not replace an open file.
      if (process.platform === "win32") lock.release();
    });
    lock.hold();
    if (refusal === null) {
      lock.abandonReplaced(this.#paths.databasePath);
      this.#lock(cause);
    }
    if (refusal === null) logger.info("replaced the corrupt database; restarting the member");
    else logger.warn("the fetched database does not match the write-ahead log", { error: refusal });
  }

  #historyAfterRepair(): RepairHistory {
    const { count, lock } = this.#parts.history;
    return { count: count + 1, streak: this.#streak() + 1, lock };
  }

  #delayMs(): number {
    const streak = this.#streak();
    return streak === 0 ? 0 : backoffDelayMs(streak - 1, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
  }

  #streak(): number {
    const { options, history } = this.#parts;
    return options.clock.monotonicMs() - this.#startMs < RELAPSE_MS ? history.streak : 0;
  }

  /** Takes the locks of the database and the log. Throws `cause` if another process has one. */
  #lock(cause: Corruption): void {
    const { disk } = this.#parts.options;
    const { databasePath, walDirectory } = this.#paths;
    if (!hasSegments(this.#parts.options)) throw cause;
    this.#locked.push(disk.open(databasePath));
    this.#locked.push(disk.open(logLockPath(walDirectory), { create: true }));
    if (this.#locked.every((file) => file.tryLock())) return;
    this.#unlock();
    throw cause;
  }

  #unlock(): void {
    for (const file of this.#locked.splice(0)) file.close();
  }

  /** Throws `cause` unless the log is intact, because only then are this member's promises kept. */
  #wholeLog(cause: Corruption): WalReport {
    const { disk, walDirectory } = this.#parts.options;
    const report = verifyLog(disk, walDirectory);
    if (report.verdict === "damaged" || report.metadata === null) throw cause;
    return report;
  }

  /** Returns the members in the database, or null if it has none or their pages are corrupt. */
  #storedMembers(): readonly ClusterMember[] | null {
    const image = DatabaseImage.open(this.#parts.options.disk, this.#paths.databasePath);
    if (typeof image === "string") return null;
    try {
      const { members } = storedMembersOf(image);
      return members.length > 0 ? members : null;
    } catch (error) {
      if (!isCorruption(error)) throw error;
      return null;
    } finally {
      image.close();
    }
  }

  /** Requests the list of members from the other members in --initial-cluster. */
  async #remoteMembers(clusterId: bigint): Promise<readonly ClusterMember[]> {
    const { config, host, options } = this.#parts;
    const hasOthers = parseInitialCluster(config["initial-cluster"]).size > 1;
    for (let attempt = 0; hasOthers && attempt < MEMBER_LIST_ATTEMPTS; attempt++) {
      const remote = await fetchMemberList(config, host.log);
      if (remote !== undefined) return remote.clusterId === clusterId ? remote.members : [];
      await pause(options.clock, 1000);
    }
    return [];
  }
}

/** Returns the host of the next member, which inherits a request to stop the previous one. */
export function hostAfter(previous: RunningMember, host: MemberHost): MemberHost {
  return {
    ...host,
    opened: (next) => {
      if (previous.isStopRequested) void next.stop();
      else host.opened(next);
    },
  };
}

function peersOf({ member }: RunningMember): bigint[] {
  return repairPeers(member.state.membership.members(), member.memberId).map(({ id }) => id);
}
