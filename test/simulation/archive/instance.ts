/** One member of production or of a restored copy. A restart within the process is a new instance. */
import { type Archiver, TakenOver } from "../../../src/archive/index.ts";
import type { Embedding } from "../../../src/base/embedding.ts";
import { newBunDigest } from "../../../src/io/bun/index.ts";
import { type Disk, pause } from "../../../src/io/index.ts";
import { UnarchivedWrites } from "../../../src/member/running-member.ts";
import type { Member } from "../../../src/server/index.ts";
import {
  initialClusterOf as foundCluster,
  parseInitialCluster,
} from "../../../src/state/cluster/index.ts";
import { StartProblem } from "../../../src/storage/index.ts";
import { initialClusterOf } from "../members/sim-cluster.ts";
import { SupervisedMember, type Surroundings } from "../members/supervised-member.ts";
import { SimNetwork } from "../world/sim-network.ts";
import type { Bucket } from "./bucket.ts";
import { DAY_MS, MINUTE_MS, type Period, type Stage } from "./stage.ts";

/** The flags that all instances of production, or of a restored copy, are started with. */
export interface Deployment {
  readonly memberNames: readonly string[];
  readonly clusterToken: string;
  readonly isSynced: boolean;
  /** Whether they start with --archive-sync-reads. */
  readonly confirmsReads?: boolean;
  readonly embedding?: Embedding;
  readonly intervalMs: number;
  readonly retentionMs: number;
  readonly objectsPerMerge: number;
}

export interface InstanceOptions {
  readonly name: string;
  readonly deployment: Deployment;
  readonly memberName: string;
  /** Null for a member without --archive. */
  readonly bucket: Bucket | null;
  /** The instance gets a copy of this disk; null for an empty one. */
  readonly disk: Disk | null;
  readonly isInMemory: boolean;
  /** Whether it starts with --force-new-cluster. */
  readonly isForced: boolean;
  /** Whether another member of its cluster responds when it starts. */
  readonly hasPeer: boolean;
  /** Null for a single member. */
  readonly network: SimNetwork | null;
  /** The instance whose process this one continues. */
  readonly predecessor?: Instance;
  /** Creates the next instance of this process, when a replaced member in memory takes over again. */
  readonly createSuccessor: () => Instance;
}

export type Ending = "killed" | "refused" | "replaced" | "stopped" | "stop failed" | "crashed";

/** A period in which an instance's wall clock was wrong. */
export interface ClockError extends Period {
  readonly offsetMs: number;
}

export class Instance extends SupervisedMember {
  readonly options: InstanceOptions;
  readonly startMs: number;
  readyMs = Number.POSITIVE_INFINITY;
  /** Time at which it was told to stop, or ended. */
  closedMs = Number.POSITIVE_INFINITY;
  ending: Ending | null = null;
  /** The error with which it ended, or "". */
  reason = "";
  /** Whether it has found out that it was replaced. An instance in memory stays up then. */
  isReplaced = false;
  readonly clockErrors: ClockError[] = [];
  readonly pauses: Period[] = [];
  /** Called with the member before it starts. */
  onOpen: (member: Member) => void = () => {};
  readonly #ready = Promise.withResolvers<boolean>();
  readonly #ended = Promise.withResolvers<Ending>();
  #archiver: Archiver | null = null;

  constructor(stage: Stage, options: InstanceOptions) {
    super(stage, options.name, options.disk, options.predecessor);
    this.options = options;
    this.startMs = stage.nowMs;
  }

  /** Resolves to true when it accepts clients, or to false if it ends before. */
  get ready(): Promise<boolean> {
    return this.#ready.promise;
  }

  get ended(): Promise<Ending> {
    return this.#ended.promise;
  }

  /** Returns the timeline that it writes, or "". */
  timeline(): string {
    return this.#archiver?.timeline() ?? "";
  }

  isArchiverIdle(): boolean {
    return this.#archiver!.isIdle();
  }

  get clockOffsetMs(): number {
    const last = this.clockErrors.at(-1);
    return last?.toMs === Number.POSITIVE_INFINITY ? last.offsetMs : 0;
  }

  /** Sets the wall clock to the true time plus `offsetMs`. */
  setClock(offsetMs: number): void {
    const { nowMs } = this.stage;
    const beforeMs = this.clockOffsetMs;
    this.process.jumpWall(offsetMs - beforeMs);
    if (beforeMs !== 0) this.clockErrors.at(-1)!.toMs = nowMs;
    if (offsetMs === 0) return;
    this.clockErrors.push({ fromMs: nowMs, toMs: Number.POSITIVE_INFINITY, offsetMs });
  }

  pause(): void {
    this.pauses.push({ fromMs: this.stage.nowMs, toMs: Number.POSITIVE_INFINITY });
    this.process.pause();
  }

  resume(): void {
    if (!this.isUp || !this.process.isPaused) return;
    this.pauses.at(-1)!.toMs = this.stage.nowMs;
    this.process.drift(1);
    this.process.resume();
  }

  /** Sends SIGTERM, which kills an instance that does not serve yet. `isIdle` scales it to zero. */
  stop(isIdle = false): Promise<Ending> {
    if (!this.isServing && this.closedMs > this.stage.nowMs) this.kill();
    if (this.closedMs <= this.stage.nowMs) return this.ended;
    this.closedMs = this.stage.nowMs;
    this.stage.world.note(`${this.name} is told to stop`);
    this.terminate(isIdle ? MINUTE_MS : 0);
    return this.ended;
  }

  protected surroundings(): Surroundings {
    const { memberName, deployment, bucket, network, hasPeer, isInMemory, isForced } = this.options;
    const initialCluster = initialClusterOf(deployment.memberNames);
    const founded = () =>
      foundCluster(parseInitialCluster(initialCluster), deployment.clusterToken, newBunDigest);
    const { embedding } = deployment;
    const awaitsCall = embedding === "opened" && isInMemory;
    return {
      flags: {
        name: memberName,
        "initial-cluster": initialCluster,
        "initial-cluster-token": deployment.clusterToken,
        "in-memory": isInMemory,
        "force-new-cluster": isForced,
        "archive-sync": deployment.isSynced,
        "archive-sync-reads": deployment.confirmsReads === true,
        "archive-interval": deployment.intervalMs,
        "archive-retention": deployment.retentionMs,
        // The flag allows a stop to count as scaling to zero. Its time never passes.
        "idle-exit": 10_000 * DAY_MS,
      },
      host: { embedding, firstCall: awaitsCall ? () => pause(this.process, 50) : undefined },
      network: network ?? new SimNetwork(this.stage.world),
      bucket,
      objectsPerMerge: deployment.objectsPerMerge,
      remoteCluster: () => (hasPeer ? founded() : undefined),
    };
  }

  protected createSuccessor(): Instance {
    // The errors of a clock are recorded for each instance.
    this.setClock(0);
    return this.options.createSuccessor();
  }

  protected opened(member: Member): void {
    const openFeed = member.openFeed.bind(member);
    member.openFeed = () => {
      const feed = openFeed();
      const [reject, keepFor] = [feed.reject.bind(feed), feed.keepFor.bind(feed)];
      feed.reject = (error) => {
        this.isReplaced = true;
        reject(error);
        this.#ready.resolve(false);
      };
      feed.keepFor = (archiver, isSynced) => {
        this.#archiver = archiver;
        keepFor(archiver, isSynced);
      };
      return feed;
    };
    this.onOpen(member);
  }

  protected override served(): void {
    this.readyMs = this.stage.nowMs;
    this.#ready.resolve(true);
  }

  protected failed(error: Error): void {
    if (error instanceof TakenOver) this.exit("replaced", error.message);
    else if (error instanceof UnarchivedWrites) this.exit("stop failed", error.message);
    else if (error instanceof StartProblem) this.exit("refused", error.message);
    else this.crash(error);
  }

  protected closed(ending: Ending | "restarted", reason: string): void {
    const { nowMs } = this.stage;
    if (ending === "restarted" && !this.isReplaced) {
      this.stage.report("crash", `${this.name} restarts although it was not replaced: ${reason}`);
    }
    this.ending = this.isReplaced && ending !== "killed" ? "replaced" : ending;
    this.reason = reason;
    for (const pause of this.pauses) pause.toMs = Math.min(pause.toMs, nowMs);
    this.closedMs = Math.min(this.closedMs, nowMs);
    this.#ready.resolve(false);
    this.#ended.resolve(this.ending);
  }
}
