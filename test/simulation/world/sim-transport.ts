/** The simulated PeerTransport of one life of one member. */
import type { Timer } from "../../../src/io/index.ts";
import {
  downGraceMs,
  type Lane,
  type LeaseSettings,
  leaseObstacle,
  NEVER_MET,
  type PeerAddress,
  type PeerAnswer,
  type PeerEvents,
  type PeerTransport,
  type SnapshotMessage,
  type SnapshotSource,
} from "../../../src/peer/index.ts";
import type { Message } from "../../../src/raft/index.ts";
import { CHAIN_REQUEST } from "../../../src/server/corruption/divergence-watch.ts";
import { type SimNetwork, textOf } from "./sim-network.ts";
import type { SimProcess } from "./sim-process.ts";
import { SnapshotSending } from "./snapshot-sending.ts";

/** Unreachable peers are reported at most so often. */
const UNREACHABLE_INTERVAL_MS = 100;
const PROBE_CHUNKS = 16;

export class SimTransport implements PeerTransport {
  readonly process: SimProcess;
  readonly network: SimNetwork;
  /** Known once the member read it from its disk or made it. */
  memberId = 0n;
  /** Of the member's options; set with its id. */
  leaseSettings: LeaseSettings | null = null;
  readonly life: number;
  /** A snapshot arrived whole, and raft took it. */
  onSnapshotTaken: () => void = () => {};
  readonly #oracles: { sent(name: string, messages: readonly Message[]): void };
  #events: PeerEvents | null = null;
  #peers = new Set<bigint>();
  /** Who dialed and is no peer yet: a member that this one has not heard of. It can be answered. */
  readonly #learned = new Set<bigint>();
  #removed = new Set<bigint>();
  /** By what each member said when it was last met. */
  readonly #leaseObstacles = new Map<bigint, string | null>();
  readonly #electionTimeoutsMs = new Map<bigint, number>();
  readonly #reportedMs = new Map<bigint, number>();
  readonly #connections = new Map<bigint, { worldMs: number; localMs: number }>();
  /** Timers of the dials that decide whether a member is down. */
  readonly #outages = new Map<bigint, Timer>();

  constructor(
    process: SimProcess,
    network: SimNetwork,
    oracles: { sent(name: string, messages: readonly Message[]): void },
  ) {
    this.process = process;
    this.network = network;
    this.#oracles = oracles;
    this.life = process.life;
  }

  get name(): string {
    return this.process.name;
  }

  get isUp(): boolean {
    return this.#events !== null && this.life === this.process.life;
  }

  get events(): PeerEvents | null {
    return this.isUp ? this.#events : null;
  }

  start(events: PeerEvents): void {
    this.#events = events;
    this.network.attach(this);
  }

  setPeers(peers: readonly PeerAddress[]): void {
    this.#peers = new Set(peers.map(({ id }) => id));
  }

  setRemoved(members: readonly bigint[]): void {
    this.#removed = new Set(members);
  }

  send(messages: readonly Message[]): void {
    this.#oracles.sent(this.name, messages);
    const byReceiver = new Map<bigint, Message[]>();
    for (const message of messages) {
      // Snapshots travel by themselves.
      if (message.kind === "snapshot") continue;
      const list = byReceiver.get(message.to);
      if (list === undefined) byReceiver.set(message.to, [message]);
      else list.push(message);
    }
    for (const [to, list] of byReceiver) {
      if (!this.#knows(to)) continue;
      const receiver = this.network.endpoint(to);
      if (receiver === undefined || !this.network.isConnected(this, receiver)) this.#report(to);
      // A cut of one direction leaves the other open.
      if (receiver !== undefined) this.network.carry(this, receiver, list);
    }
  }

  /** Messages came: refused when they come from a member that was removed. */
  arrive(from: SimTransport, messages: readonly Message[]): void {
    const { events } = this;
    if (events === null) return;
    if (this.#removed.has(from.memberId)) {
      from.process.input(1, () => from.events?.removed());
      return;
    }
    this.#learned.add(from.memberId);
    this.#electionTimeoutsMs.set(from.memberId, from.leaseSettings!.electionTimeoutMs);
    this.process.world.note(`msg ${from.name}>${this.name}${textOf(messages)}`);
    events.receive(messages);
  }

  connectionBroke(member: bigint): void {
    this.#learned.delete(member);
    if (this.#peers.has(member)) this.#report(member);
  }

  connectionOpened(member: bigint): void {
    this.#outages.get(member)?.cancel();
    this.#outages.delete(member);
    if (this.isUp) this.process.input(1, () => this.events?.connected?.(member));
  }

  /** The connections to and from a member were reset, and dials to it are refused. */
  connectionReset(member: bigint, delayMs: number): void {
    if (!this.isUp || this.leaseSettings === null) return;
    const { process } = this;
    const sinceMs = process.monotonicMs() + delayMs;
    const waitMs = delayMs + downGraceMs(this.leaseSettings.electionTimeoutMs);
    const report = () => {
      if (!this.#peers.has(member)) return;
      const connected = [...this.#peers].filter((each) => this.activeSinceMs(each) <= sinceMs);
      process.world.note(`down ${member.toString(16)} seen by ${this.name}`);
      this.events?.down?.(member, connected);
    };
    this.#outages.get(member)?.cancel();
    this.#outages.set(member, process.setTimer(waitMs, report));
  }

  learnedPeers(): PeerAddress[] {
    return [...this.#learned]
      .filter(
        (id) =>
          !this.#peers.has(id) && !this.#removed.has(id) && !Number.isNaN(this.activeSinceMs(id)),
      )
      .map((id) => ({ id, peerUrls: [`http://${this.network.endpoint(id)!.name}.test:2380`] }));
  }

  #knows(member: bigint): boolean {
    return this.#peers.has(member) || this.#learned.has(member);
  }

  sendSnapshot(
    message: SnapshotMessage,
    source: SnapshotSource,
    done: (arrived: boolean) => void,
  ): void {
    this.network.counts.snapshots++;
    new SnapshotSending(this, message, source, done).start();
  }

  request(
    to: bigint,
    name: string,
    body: Uint8Array,
    timeoutMs: number,
    done: (answer: PeerAnswer | null) => void,
    lane: Lane = "urgent",
  ): void {
    const { network, process } = this;
    let isDone = false;
    const finish = (answer: PeerAnswer | null) => {
      if (isDone || !this.isUp) return;
      isDone = true;
      timer.cancel();
      done(answer);
    };
    const timer = process.setTimer(timeoutMs, () => finish(null));
    const receiver = network.endpoint(to);
    // Comparing the chains must not change anything else that happens in a run.
    const random = name === CHAIN_REQUEST ? network.world.random("entry chains") : undefined;
    const delayMs =
      receiver === undefined ? null : network.delayMs(this.name, receiver.name, random);
    if (receiver === undefined || !network.isConnected(this, receiver)) {
      process.soon(() => finish(null));
      return;
    }
    if (delayMs === null) return;
    const copy = body.slice();
    const respond = (answer: PeerAnswer) =>
      network.queue(receiver.name, this.name).send(lane, answer.body.length, () => {
        const backMs = network.delayMs(receiver.name, this.name, random);
        if (backMs !== null) process.input(backMs, () => finish(answer));
      });
    const arrive = () => receiver.events?.request(this.memberId, name, copy, respond);
    network
      .queue(this.name, receiver.name)
      .send(lane, name.length + copy.length, () => receiver.process.input(delayMs, arrive));
  }

  /** Like a snapshot, a probe has its own connection. */
  probeRates(to: bigint, { bytes, timeoutMs, done }): void {
    const { network, process } = this;
    const peer = network.endpoint(to);
    const transfer = (from, receiver, next) => {
      const startMs = process.monotonicMs();
      let [arrived, isOver] = [0, false];
      const end = () => {
        if (isOver || !this.isUp) return;
        isOver = true;
        next(arrived / Math.max(1, process.monotonicMs() - startMs), arrived >= bytes);
      };
      const onArrived = () => {
        arrived += bytes / PROBE_CHUNKS;
        if (arrived >= bytes) end();
        else send();
      };
      const send = () => {
        if (isOver || !peer || peer.process.isPaused || !network.isConnected(this, peer)) return;
        const queue = network.queue(from.name, receiver.name);
        queue.send("snapshot", bytes / PROBE_CHUNKS, () => process.input(1, onArrived));
      };
      process.setTimer(timeoutMs, end);
      send();
    };
    transfer(this, peer, (sendRate, isComplete) => {
      const finish = (rate) => done({ sendRate, exchangeRate: Math.min(sendRate, rate) });
      if (isComplete) transfer(peer, this, finish);
      else finish(sendRate);
    });
  }

  activeSinceMs(member: bigint): number {
    const peer = this.network.endpoint(member);
    if (peer === undefined || !this.#knows(member)) return Number.NaN;
    const sinceMs = this.network.connectedSinceMs(this, peer);
    // Members compare these times to recognize a connection, so a drifting clock must not change them.
    let known = this.#connections.get(member);
    if (known?.worldMs !== sinceMs) {
      const localMs = this.process.monotonicMs() - (this.process.world.nowMs - sinceMs);
      known = { worldMs: sinceMs, localMs };
      this.#connections.set(member, known);
    }
    return known.localMs;
  }

  leaseObstacle(member: bigint): string | null {
    const peer = this.network.endpoint(member);
    const own = this.leaseSettings;
    if (own !== null && peer !== undefined && this.network.isConnected(this, peer)) {
      this.#leaseObstacles.set(member, leaseObstacle(own, peer.leaseSettings));
    }
    const known = this.#leaseObstacles.get(member);
    return known === undefined ? NEVER_MET : known;
  }

  shortestElectionTimeoutMs(): number {
    return Math.min(...this.#electionTimeoutsMs.values());
  }

  /** Ends like a machine that loses its power: the others see no reset. */
  vanish(): void {
    this.network.detach(this);
    this.#events = null;
  }

  stop(): void {
    this.network.resetConnectionsOf(this);
    this.vanish();
  }

  #report(member: bigint): void {
    const { nowMs } = this.process.world;
    const reportedMs = this.#reportedMs.get(member) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - reportedMs < UNREACHABLE_INTERVAL_MS) return;
    this.#reportedMs.set(member, nowMs);
    if (this.isUp) this.process.input(1, () => this.events?.unreachable(member));
  }
}
