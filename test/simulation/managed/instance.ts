/** One member on a machine of a site. A restart within the process is a new instance. */
import { TakenOver } from "../../../src/archive/index.ts";
import { RECOVERY_EXPIRY, RECOVERY_REQUEST } from "../../../src/base/member-paths.ts";
import { UnarchivedWrites } from "../../../src/member/running-member.ts";
import { ForkedHistory } from "../../../src/raft/index.ts";
import type { Member } from "../../../src/server/index.ts";
import { StartProblem } from "../../../src/storage/index.ts";
import { initialClusterOf } from "../members/sim-cluster.ts";
import {
  DATA_DIRECTORY,
  SupervisedMember,
  type Surroundings,
} from "../members/supervised-member.ts";
import type { Machine, Site } from "./site.ts";

export class Instance extends SupervisedMember {
  readonly site: Site;
  readonly machine: Machine;
  wasPaused = false;
  readonly #exited: PromiseWithResolvers<void>;

  constructor(site: Site, machine: Machine, predecessor?: Instance) {
    super(site.stage, machine.name, machine.disk, predecessor);
    this.site = site;
    this.machine = machine;
    this.#exited = predecessor ? predecessor.#exited : Promise.withResolvers();
    machine.disk = this.disk;
    this.note("starts");
    site.onStart(this, predecessor === undefined);
  }

  /** Requests a recovery of the quorum as `cairn util recover-quorum` does. */
  recoverQuorum(): void {
    for (const name of [`${RECOVERY_EXPIRY}${Number.MAX_SAFE_INTEGER}`, RECOVERY_REQUEST]) {
      this.disk.open(`${DATA_DIRECTORY}/member/${name}`, { create: true }).close();
    }
  }

  /** Sends SIGTERM, and resolves when the process has ended. */
  stop(): Promise<void> {
    if (this.latest.member === null) this.latest.kill();
    else this.terminate();
    return this.#exited.promise;
  }

  protected surroundings(): Surroundings {
    const { site, machine } = this;
    const { profile, network, bucket } = site;
    const founders = site.machines.slice(0, profile.founderCount);
    return {
      flags: {
        name: machine.name,
        "initial-cluster": initialClusterOf(founders.map(({ name }) => name)),
        "self-managed": true,
        "wake-after-crash": site.mayWakeAfterCrash,
        "ignore-cluster": site.ignoredClusters,
        "archive-interval": profile.archiveIntervalMs ?? 1000,
        ...profile.flags,
        ...machine.flags,
      },
      host: { embedding: profile.embedding },
      options: {
        scrubIntervalMs: profile.scrubIntervalMs,
        ...profile.overrides,
        ...profile.optionsOf?.(this),
      },
      network,
      bucket,
      objectsPerMerge: 20,
      followsEtcd: machine.followsEtcd,
      finder: site.finderOf(this),
      remoteCluster: () => site.remoteCluster(),
      hasQuorum: (...request) => site.hasQuorum(...request),
    };
  }

  protected createSuccessor(): Instance {
    this.machine.instance = new Instance(this.site, this.machine, this);
    return this.machine.instance;
  }

  protected opened(member: Member): void {
    this.site.ledger.watch(this, member);
    this.site.onOpen(member);
  }

  protected override foundCorruption(): void {
    this.site.onCorruption(this.machine);
  }

  protected failed(error: Error): void {
    if (error instanceof UnarchivedWrites) {
      this.stage.announce("stop reported a loss", error.message);
      this.exit("stopped");
    } else if (error instanceof TakenOver || error instanceof ForkedHistory) {
      // It would refuse every further start.
      this.machine.isDeployed = false;
      this.exit("fenced", error.message);
    } else if (error instanceof StartProblem && error.message.startsWith("--archive")) {
      this.exit("refused", error.message);
    } else if (this.site.mayExit(this.machine, error)) this.exit("failed", `${error}`);
    else this.crash(error);
  }

  protected closed(ending: string): void {
    if (ending === "restarted") return;
    this.site.onEnd(this.machine);
    this.#exited.resolve();
  }
}
