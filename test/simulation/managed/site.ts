/** The machines of a deployment, with their network, their DNS name and the service manager that restarts processes. */
import type { Disk } from "../../../src/io/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import {
  type PeerFinder,
  QUERY_TIMEOUT_MS,
  type SurveyRequest,
} from "../../../src/member/self-managed/survey.ts";
import type { Config } from "../../../src/member/settings/index.ts";
import type { PeerState } from "../../../src/self-managed/index.ts";
import type { Member, MemberOptions } from "../../../src/server/index.ts";
import type { RemoteCluster } from "../../../src/storage/index.ts";
import type { Bucket } from "../archive/bucket.ts";
import type { Stage } from "../archive/stage.ts";
import { SimNetwork } from "../world/sim-network.ts";
import { Instance } from "./instance.ts";
import type { Ledger } from "./ledger.ts";

export const MACHINE_COUNT = 5;

export interface Profile {
  readonly founderCount: number;
  /** "unreliable" returns outdated and partial answers, and fails now and then. */
  readonly dns: "none" | "exact" | "unreliable";
  readonly hasArchive: boolean;
  /** Absent if the members do not scrub their databases. */
  readonly scrubIntervalMs?: number;
  readonly embedding?: "started";
  readonly archiveIntervalMs?: number;
  /** Replaces flags of all members. */
  readonly flags?: Partial<Config>;
  /** Replaces options of all members. */
  readonly overrides?: Partial<MemberOptions>;
  /** Returns further options of one member. */
  readonly optionsOf?: (instance: Instance) => Partial<MemberOptions>;
}

export interface Machine {
  readonly name: string;
  /** Null for an empty disk. */
  disk: Disk | null;
  instance: Instance | null;
  /** Whether the service manager keeps a member running here. */
  isDeployed: boolean;
  /** The service manager waits until this time. */
  downUntilMs: number;
  diskChangedMs: number;
  /** Replaces flags of the processes on this machine. */
  flags: Partial<Config>;
  followsEtcd?: boolean;
}

export function peerUrlOf(name: string): string {
  return `http://${name}.test:2380`;
}

export class Site {
  readonly stage: Stage;
  readonly profile: Profile;
  readonly bucket: Bucket | null;
  readonly ledger: Ledger;
  readonly network: SimNetwork;
  readonly machines: readonly Machine[];
  /** Additional delay of surveys, by "caller>peer". It stands for a caller that is paused, so it causes no timeout. */
  readonly surveyDelays = new Map<string, number>();
  /** Time that a survey needs to connect to a machine. It counts towards the timeout. */
  readonly connectDelays = new Map<Machine, number>();
  /** Machine that members with data cannot reach with a survey, as if they had cached its previous address. */
  hidden: Machine | null = null;
  isDnsFaulty = false;
  mayWakeAfterCrash = false;
  ignoredClusters: readonly string[] = [];
  /** Called with each instance before it starts. */
  onStart: (instance: Instance, isNewProcess: boolean) => void = () => {};
  /** Called with each member before it starts. */
  onOpen: (member: Member) => void = () => {};
  /** Called when a member has found corruption in its database. */
  onCorruption: (machine: Machine) => void = () => {};
  /** Returns whether a member may report this error and exit. */
  mayExit: (machine: Machine, error: unknown) => boolean = () => false;
  readonly #random: SeededRandom;

  constructor(stage: Stage, profile: Profile, bucket: Bucket | null, ledger: Ledger) {
    this.stage = stage;
    this.profile = profile;
    this.bucket = bucket;
    this.ledger = ledger;
    this.network = new SimNetwork(stage.world);
    this.#random = stage.world.random("site");
    this.machines = Array.from({ length: MACHINE_COUNT }, (_, at) => ({
      name: `m${at}`,
      disk: null,
      instance: null,
      isDeployed: false,
      downUntilMs: 0,
      flags: {},
      diskChangedMs: Number.NEGATIVE_INFINITY,
    }));
  }

  instances(): Instance[] {
    return this.machines.flatMap(({ instance }) => instance ?? []);
  }

  serving(): Instance[] {
    return this.instances().filter(({ isServing }) => isServing);
  }

  async hasQuorum(url) {
    return this.serving().some(
      ({ name, member }) => peerUrlOf(name) === url && member.node.leader() !== 0n,
    );
  }

  leader(): Instance | undefined {
    const leaders = this.instances().filter(({ member }) => member?.node.isLeader());
    return leaders.sort((one, other) => other.member!.node.term() - one.member!.node.term())[0];
  }

  /** Returns the member list that a peer serves, or undefined if no member runs. */
  remoteCluster(): RemoteCluster | undefined {
    const peers = [...this.serving(), ...this.instances()];
    const member = peers.find((each) => each.member !== null && !each.isStopping)?.member;
    return member && { clusterId: member.clusterId, members: member.state.membership.members() };
  }

  deploy(machine: Machine, delayMs = this.#random.below(300)): void {
    machine.isDeployed = true;
    this.stage.world.after(delayMs, () => {
      if (!machine.isDeployed || machine.instance !== null) return;
      const restMs = machine.downUntilMs - this.stage.nowMs;
      if (restMs > 0) this.deploy(machine, Math.min(restMs, 500));
      else machine.instance = new Instance(this, machine);
    });
  }

  /** Called by an instance that has ended. */
  onEnd(machine: Machine): void {
    machine.instance = null;
    if (machine.isDeployed) this.deploy(machine);
  }

  /** Kills the member of a machine and replaces its disk. Returns the previous one. */
  swapDisk(machine: Machine, disk: Disk | null): Disk | null {
    machine.instance?.kill();
    const previous = machine.disk;
    machine.disk = disk;
    machine.diskChangedMs = this.stage.nowMs;
    return previous;
  }

  heal(): void {
    this.network.heal();
    this.bucket?.heal();
    this.surveyDelays.clear();
    this.hidden = null;
    this.isDnsFaulty = false;
    for (const machine of this.machines) {
      machine.downUntilMs = 0;
      machine.instance?.process.resume();
    }
  }

  finderOf(caller: Instance): PeerFinder {
    return {
      discover: async () => this.#discover(),
      query: (url, request, timeoutMs = QUERY_TIMEOUT_MS) =>
        this.#query(caller, url, request, timeoutMs),
    };
  }

  #discover(): Awaited<ReturnType<PeerFinder["discover"]>> {
    const { dns } = this.profile;
    const isFaulty = dns === "unreliable" && this.isDnsFaulty;
    if (isFaulty && this.#random.chance(0.2))
      return { urls: [], errors: new Map([["dns", "timeout"]]) };
    const listed = this.machines.filter(({ isDeployed }) =>
      isFaulty ? this.#random.chance(0.4) : isDeployed && dns !== "none",
    );
    return { urls: listed.map(({ name }) => peerUrlOf(name)), errors: new Map() };
  }

  #query(
    caller: Instance,
    url: string,
    request: SurveyRequest,
    timeoutMs: number,
  ): Promise<PeerState> {
    const { network, stage } = this;
    const { process } = caller;
    const peer = this.machines.find(({ name }) => peerUrlOf(name) === url)!;
    const extraMs = this.surveyDelays.get(`${process.name}>${peer.name}`) ?? 0;
    return new Promise((resolve) => {
      const timeout = process.setTimer(timeoutMs + extraMs, () =>
        resolve({ kind: "unknown", error: "timeout" }),
      );
      const respond = (state: PeerState | null): void => {
        const backMs = network.delayMs(peer.name, process.name);
        if (backMs === null) return;
        process.input(backMs, () => {
          timeout.cancel();
          resolve(state ?? { kind: "unknown", error: "connection refused" });
        });
      };
      const delayMs = network.delayMs(process.name, peer.name);
      if (delayMs === null || (peer === this.hidden && !request.isApplying)) return;
      const connectMs = this.connectDelays.get(peer) ?? 0;
      if (connectMs >= timeoutMs) return;
      stage.world.after(connectMs + delayMs + extraMs, () => {
        const { instance } = peer;
        if (instance === null) respond(null);
        else instance.process.input(0, () => respond(instance.latest.respond(request)));
      });
    });
  }
}
