/** Real members with the real peer transport and the default flags, and a record of what their clients see. */
import { utf8 } from "../../../src/base/bytes.ts";
import { silentLogger } from "../../../src/io/index.ts";
import { PEER_LIMITS, SocketPeerTransport } from "../../../src/peer/index.ts";
import { Member } from "../../../src/server/index.ts";
import { openFiles } from "../../../src/server/wiring/member-state.ts";
import { ClientCall } from "../clients/client-call.ts";
import { sendRequest } from "../clients/wire.ts";
import { type Age, type AgeBits, drawAge } from "../members/age.ts";
import { DEFAULT_FLAGS, optionsOfFlags } from "../members/random-settings.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import { SimDisk } from "../world/sim-disk.ts";
import { SimProcess } from "../world/sim-process.ts";
import { SimWorld } from "../world/sim-world.ts";
import { ByteNetwork, type NetworkSettings } from "./byte-network.ts";
import { useOldRule } from "./old-rule.ts";
import { upTo } from "./patterns.ts";

const logger = { ...silentLogger, named: () => logger, setLevel() {} };
const ABANDONED = { ID: 100n, TTL: 25 };
const peerUrl = (index) => `http://m${index}.test:2380`;
const renewedAt = (index) => ({ ID: BigInt(index + 1), TTL: 10 });

export interface ClusterSettings extends NetworkSettings {
  readonly seed: number;
  /** The members that follow the rule of release 0.8.0. */
  readonly oldMembers?: readonly number[];
  /** Whether the cluster has had so many elections that a member's summary of its history needs a large packet. */
  readonly hasManyTerms?: boolean;
  readonly age?: AgeBits;
}

/** Times are in seconds since the cluster was ready, with member 0 as its leader. */
export class LinkedCluster {
  readonly world: SimWorld;
  readonly network: ByteNetwork;
  readonly hosts;
  readonly age: Age | null;
  readonly writes: { member: number; bytes: number; start: number; end: number; ok: boolean }[] =
    [];
  readonly elections: { at: number; leader: number }[] = [];
  readonly probes: { at: number; member: number; bytes: number }[] = [];
  readonly #microtasks = [];
  #readyMs = 0;

  constructor(size: number, settings: ClusterSettings) {
    this.world = new SimWorld(settings.seed);
    this.world.note = () => {};
    this.world.afterEvent = () => {
      while (this.#microtasks.length > 0) this.#microtasks.shift()();
    };
    this.age = drawAge(this.world, settings.age ?? 0);
    this.network = new ByteNetwork(this.world, settings);
    this.hosts = this.network.hosts = upTo(size).map((index) => this.#start(index, size));
    for (const index of settings.oldMembers ?? []) useOldRule(this.hosts[index].member);
    const manyTerms = (this.age?.start.term ?? 0) + 20;
    while (settings.hasManyTerms && this.hosts[0].member.node.term() < manyTerms) {
      const next = this.hosts[(this.leader() + 1) % size].member;
      this.hosts[this.leader()]?.member.node.raft.transferLeadership(next.memberId);
      this.run(0.5);
    }
    while (this.leader() !== 0) {
      this.hosts[this.leader()]?.member.node.raft.transferLeadership(this.hosts[0].member.memberId);
      this.run(0.5);
    }
    this.run(8);
    for (const lease of [ABANDONED, ...upTo(size).map(renewedAt)])
      this.#call(0, "LeaseGrant", lease, () => {});
    this.run(0.3);
    this.#readyMs = this.world.nowMs;
    for (const [index, { process, member }] of this.hosts.entries()) {
      const renew = () => keepAlive(member.services, renewedAt(index).ID, () => {});
      this.every(3, () => process.input(0, renew));
    }
    this.#recordElections();
  }

  get now(): number {
    return (this.world.nowMs - this.#readyMs) / 1000;
  }

  /** Returns the index of the leader, or -1. */
  leader(): number {
    return this.hosts.findIndex(({ member }) => member.node.isLeader());
  }

  /** The transport writes in microtasks, which must run between the simulated events. */
  run(seconds: number): void {
    const real = globalThis.queueMicrotask;
    globalThis.queueMicrotask = (task) => this.#microtasks.push(task);
    try {
      this.world.runUntil(this.world.nowMs + 1000 * seconds);
    } finally {
      globalThis.queueMicrotask = real;
    }
  }

  after(seconds: number, act: () => void): void {
    this.world.after(1000 * seconds, act);
  }

  every(seconds: number, act: (count: number) => void): void {
    const repeat = (count) => {
      act(count);
      this.after(seconds, () => repeat(count + 1));
    };
    this.after(this.world.random("load").next() * Math.min(seconds, 1), () => repeat(0));
  }

  inject(pattern, afterSeconds = 0): void {
    this.after(afterSeconds, () => this.network.inject(pattern));
  }

  put(member: number, bytes: number, done = () => {}): void {
    const start = this.now;
    this.#call(member, "Put", { key: utf8("k"), value: new Uint8Array(bytes) }, (ok) => {
      this.writes.push({ member, bytes, start, end: this.now, ok });
      done();
    });
  }

  /** Starts a client that waits for each response. */
  keepPutting(member: number, bytes: number, pause = 0.5): void {
    this.put(member, bytes, () => this.after(pause, () => this.keepPutting(member, bytes, pause)));
  }

  /** A lease has expired once any member has revoked it. */
  leases() {
    const lives = ({ ID }) => this.hosts.every(({ member }) => member.state.lessor.has(ID));
    const renewed = this.hosts.map((_, index) => lives(renewedAt(index)));
    return { abandoned: lives(ABANDONED), renewed };
  }

  #call(index: number, method: string, fields: object, done: (ok: boolean) => void): void {
    const { process, member } = this.hosts[index];
    const call = new ClientCall((_, error) => done(error === null));
    process.input(0, () => sendRequest(member.api, method, fields, call));
  }

  #recordElections(): void {
    let term = this.hosts[0].member.node.term();
    this.every(0.2, () => {
      for (const [leader, { member }] of this.hosts.entries()) {
        if (!member.node.isLeader() || member.node.term() <= term) continue;
        term = member.node.term();
        this.elections.push({ at: this.now, leader });
      }
    });
  }

  #start(index: number, size: number) {
    const process = new SimProcess(this.world, `m${index}`);
    const fail = (error) => {
      throw error;
    };
    process.onEnd = (end) => fail(end.error ?? new Error(end.reason));
    const disk = new SimDisk(process);
    disk.makeDirectory("/data");
    const [defaults, random] = [optionsOfFlags(DEFAULT_FLAGS, logger), process.random()];
    const transport = new SocketPeerTransport({
      clock: process,
      random,
      logger,
      serverVersion: "3.7.1",
      advertisedPeerUrls: [peerUrl(index)],
      leaseSettings: defaults,
      limits: { silentChecksMax: DEFAULT_FLAGS["raft-read-timeout"] / PEER_LIMITS.checkIntervalMs },
      resolve: (host, done) => done([host]),
      dial: (url, _, done) => this.network.dial(index, upTo(size).map(peerUrl).indexOf(url), done),
    });
    const probeRates = transport.probeRates.bind(transport);
    transport.probeRates = (to, plan) => {
      this.probes.push({ at: this.now, member: index, bytes: plan.bytes });
      probeRates(to, plan);
    };
    const options = {
      ...defaults,
      clock: process,
      random,
      disk,
      transport,
      name: process.name,
      dataDirectory: "/data",
      walDirectory: "/data/member/wal",
      walSegmentBytes: 256 * 1024,
      initialPeerUrls: [peerUrl(index)],
      initialCluster: `${upTo(size).map((each) => `m${each}=${peerUrl(each)}`)}`,
      initialClusterState: "new",
      clusterToken: "token",
      clientUrls: [`http://m${index}.test:2379`],
    };
    this.age?.prepare(options);
    const member = new Member(options, openFiles(options));
    this.age?.watch(member);
    transport.identify(member.memberId, 1n);
    process.input(37 * index, () => member.start(() => {}, fail));
    return { process, disk, transport, member };
  }
}
