/**
 * The network between members: per directed link a bandwidth, a delay, loss, repetition and reordering, slowness, cuts
 * of one direction or both. Harsher than the streams of the real transport, which lose only when a connection
 * breaks and never reorder: raft must not need more.
 */

import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { laneOf, messageBytes } from "../../../src/peer/index.ts";
import type { Message } from "../../../src/raft/index.ts";
import { type BulkLimit, LinkQueue } from "./link-queue.ts";
import type { SimTransport } from "./sim-transport.ts";
import type { SimWorld } from "./sim-world.ts";

export interface LinkQuality {
  delayMsMin: number;
  /** On top of the least; exponential around this. */
  delayMsMean: number;
  loss: number;
  duplication: number;
  reordering: number;
}

export const GOOD_LINK: LinkQuality = {
  delayMsMin: 0.2,
  delayMsMean: 1,
  loss: 0,
  duplication: 0,
  reordering: 0,
};

const DELAY_MS_MAX = 5000;

interface Link {
  quality: LinkQuality;
  isCut: boolean;
  /** Number of outages that currently reset the link's connections and refuse new ones. */
  refusals: number;
  lastArrivalMs: number;
  /** Time at which the latest fault of the link ended. */
  healedMs: number;
  readonly queue: LinkQueue;
}

export class SimNetwork {
  readonly world: SimWorld;
  readonly #random: SeededRandom;
  readonly #links = new Map<string, Link>();
  /** Who can be reached, by member id. */
  readonly #endpoints = new Map<bigint, SimTransport>();
  /** Since when pairs have been connected, by both names. */
  readonly #connectedSince = new Map<string, number>();
  readonly counts = { sent: 0, lost: 0, repeated: 0, snapshots: 0 };
  quality: LinkQuality = GOOD_LINK;

  constructor(world: SimWorld) {
    this.world = world;
    this.#random = world.random("network");
  }

  attach(endpoint: SimTransport): void {
    this.#endpoints.set(endpoint.memberId, endpoint);
    this.#connectionsChanged();
  }

  detach(endpoint: SimTransport): void {
    if (this.#endpoints.get(endpoint.memberId) !== endpoint) return;
    this.#endpoints.delete(endpoint.memberId);
    this.#connectionsChanged();
  }

  endpoint(member: bigint): SimTransport | undefined {
    return this.#endpoints.get(member);
  }

  cut(from: string, to: string): void {
    this.#link(from, to).isCut = true;
    this.#connectionsChanged();
  }

  /** Tells the connected members that a process has exited. */
  resetConnectionsOf(endpoint: SimTransport): void {
    if (this.#endpoints.get(endpoint.memberId) !== endpoint) return;
    for (const other of this.#endpoints.values()) this.#reset(endpoint, other);
  }

  /**
   * Resets the connections between two running members and refuses new ones for a while, like a
   * proxy that carries both directions and restarts. To each of them, the other seems to have exited.
   */
  refuse(a: string, b: string, durationMs: number): void {
    const [first, second] = [...this.#endpoints.values()].filter(
      ({ name }) => name === a || name === b,
    );
    if (first !== undefined && second !== undefined) {
      this.#reset(first, second);
      this.#reset(second, first);
    }
    const change = (by: number) => {
      this.#link(a, b).healedMs = this.world.nowMs;
      this.#link(a, b).refusals += by;
      this.#link(b, a).refusals += by;
      this.#connectionsChanged();
    };
    change(1);
    this.world.after(durationMs, () => change(-1));
  }

  #reset(from: SimTransport, to: SimTransport): void {
    if (!this.isConnected(from, to)) return;
    to.connectionReset(from.memberId, this.#link(from.name, to.name).quality.delayMsMin);
  }

  /** All links are whole and as good as the network is. */
  heal(quality: LinkQuality = this.quality): void {
    this.quality = quality;
    for (const link of this.#links.values()) {
      if (isFaulty(link)) link.healedMs = this.world.nowMs;
      link.isCut = false;
      link.quality = quality;
      link.queue.setBandwidth(Number.POSITIVE_INFINITY);
    }
    this.#connectionsChanged();
  }

  degrade(from: string, to: string, quality: LinkQuality): void {
    this.#link(from, to).quality = quality;
  }

  /** Limits the bulk data from one member to another, while heartbeats pass. */
  limitBulk(from: string, to: string, limit: BulkLimit): void {
    this.world.note(`bulk ${from}>${to} ${JSON.stringify(limit)}`);
    this.#link(from, to).healedMs = this.world.nowMs;
    this.queue(from, to).limitBulk(limit);
  }

  liftBulkLimits(): void {
    for (const link of this.#links.values()) link.queue.limitBulk({});
  }

  /** Returns whether either direction between two members has had a fault since that time. */
  wasFaulty(a: string, b: string, sinceMs: number): boolean {
    const links = [this.#link(a, b), this.#link(b, a)];
    return links.some((link) => isFaulty(link) || link.healedMs >= sinceMs);
  }

  queue(from: string, to: string): LinkQueue {
    return this.#link(from, to).queue;
  }

  /** World time since when both directions have been open; NaN while they are not. */
  connectedSinceMs(a: SimTransport, b: SimTransport): number {
    return this.#connectedSince.get(pairOf(a.name, b.name)) ?? Number.NaN;
  }

  isConnected(a: SimTransport, b: SimTransport): boolean {
    return !Number.isNaN(this.connectedSinceMs(a, b));
  }

  /** How long something takes; null when it is lost. */
  delayMs(from: string, to: string, random: SeededRandom = this.#random): number | null {
    const link = this.#link(from, to);
    if (!isOpen(link) || random.chance(link.quality.loss)) return null;
    const { delayMsMin, delayMsMean } = link.quality;
    return Math.min(delayMsMin - delayMsMean * Math.log(1 - random.next()), DELAY_MS_MAX);
  }

  /** Messages of one turn to one member. */
  carry(from: SimTransport, to: SimTransport, messages: readonly Message[]): void {
    const queue = this.queue(from.name, to.name);
    if (queue.isInstant) {
      this.#deliver(from, to, messages);
      return;
    }
    for (const message of messages) {
      queue.send(laneOf(message), messageBytes(message), () => this.#deliver(from, to, [message]));
    }
  }

  #deliver(from: SimTransport, to: SimTransport, messages: readonly Message[]): void {
    const { counts, world } = this;
    counts.sent += messages.length;
    const link = this.#link(from.name, to.name);
    const delayMs = this.delayMs(from.name, to.name);
    if (delayMs === null) {
      counts.lost += messages.length;
      world.note(`net ${from.name}>${to.name} lost ${textOf(messages)}`);
      return;
    }
    let arrivalMs = world.nowMs + delayMs;
    if (this.#random.chance(link.quality.reordering)) arrivalMs += delayMs;
    else arrivalMs = Math.max(arrivalMs, link.lastArrivalMs);
    link.lastArrivalMs = Math.max(link.lastArrivalMs, arrivalMs);
    to.process.input(arrivalMs - world.nowMs, () => to.arrive(from, messages));
    if (!this.#random.chance(link.quality.duplication)) return;
    // A proposal that came twice would be applied twice: it is the one message that must not be repeated, and
    // a stream never does. All others raft takes any number of times.
    const repeatable = messages.filter(({ kind }) => kind !== "propose");
    if (repeatable.length === 0) return;
    counts.repeated += repeatable.length;
    const againMs = arrivalMs - world.nowMs + delayMs * this.#random.next() * 10;
    to.process.input(againMs, () => to.arrive(from, repeatable));
  }

  #link(from: string, to: string): Link {
    const key = `${from}>${to}`;
    let link = this.#links.get(key);
    if (link === undefined) {
      const queue = new LinkQueue(this.world);
      const { quality } = this;
      link = { quality, isCut: false, refusals: 0, lastArrivalMs: 0, healedMs: -Infinity, queue };
      queue.onBroken = () => {
        const ends = [from, to].map((end) => [...this.#endpoints.values()].find(isNamed(end)));
        if (ends[1] !== undefined) ends[0]?.connectionBroke(ends[1].memberId);
      };
      this.#links.set(key, link);
    }
    return link;
  }

  #connectionsChanged(): void {
    const endpoints = [...this.#endpoints.values()];
    const connected = new Set<string>();
    for (const a of endpoints) {
      for (const b of endpoints) {
        if (a.name >= b.name) continue;
        if (isOpen(this.#link(a.name, b.name)) && isOpen(this.#link(b.name, a.name))) {
          connected.add(pairOf(a.name, b.name));
        }
      }
    }
    for (const pair of [...this.#connectedSince.keys()]) {
      if (connected.has(pair)) continue;
      this.#connectedSince.delete(pair);
      for (const [a, b] of endsOf(pair, endpoints)) a.connectionBroke(b.memberId);
    }
    for (const pair of connected) {
      if (this.#connectedSince.has(pair)) continue;
      this.#connectedSince.set(pair, this.world.nowMs);
      for (const [a, b] of endsOf(pair, endpoints)) a.connectionOpened(b.memberId);
    }
  }
}

function isOpen({ isCut, refusals }: Link): boolean {
  return !isCut && refusals === 0;
}

function isFaulty(link: Link): boolean {
  const { loss, delayMsMin, delayMsMean } = link.quality;
  return !isOpen(link) || !link.queue.isInstant || loss > 0 || delayMsMin + delayMsMean > 50;
}

function isNamed(name: string) {
  return (endpoint: SimTransport) => endpoint.name === name;
}

/** Returns the two endpoints of a pair in both orders, or nothing if one of them is gone. */
function endsOf(pair: string, endpoints: readonly SimTransport[]): SimTransport[][] {
  return endpoints.flatMap((a) =>
    endpoints.filter((b) => a !== b && pairOf(a.name, b.name) === pair).map((b) => [a, b]),
  );
}

function pairOf(a: string, b: string): string {
  return a < b ? `${a}-${b}` : `${b}-${a}`;
}

export function textOf(messages: readonly Message[]): string {
  let text = "";
  for (const message of messages) {
    text += ` ${message.kind}@${message.term}`;
    if (message.kind === "append") text += `:${message.previousIndex}+${message.entries.length}`;
    else if ("index" in message) text += `:${message.index}`;
  }
  return text;
}
