/**
 * Lets a member of cairn take part in a cluster of etcd as a learner. It stands behind the same
 * port as the transport between members of cairn: etcd's messages become those of our raft, with
 * entries that our state machine knows, and our raft's answers become etcd's. Log, snapshots and
 * state are then kept as in any other member.
 *
 * What this learner says is limited to answers and to questions for the read index
 * (message-translator.ts). All else that a member would send is dropped here.
 */

import { encoded } from "../../api/index.ts";
import type { Clock, Logger, Random } from "../../io/index.ts";
import type {
  Dial,
  PeerAddress,
  PeerAnswer,
  PeerEvents,
  PeerTransport,
  SnapshotMessage,
  SnapshotSource,
} from "../../peer/index.ts";
import type { Message } from "../../raft/index.ts";
import { type EtcdMessage, encodeEtcdMessage } from "../generated/messages.ts";
import { EtcdProblem } from "../index.ts";
import type { Identity } from "./identity.ts";
import { MessageTranslator } from "./message-translator.ts";
import { PeerAnswers } from "./peer-answers.ts";
import { PeerStreams } from "./peer-streams.ts";
import { receiveSnapshot } from "./snapshot-upload.ts";

export interface EtcdTransportOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: Random;
  readonly dial: Dial;
  /** The cluster's setting. */
  readonly learnersMax: number;
  /**
   * The log holds something that cannot be applied here. Nothing behind it may be applied, so the
   * process has to end.
   */
  readonly onProblem: (error: EtcdProblem) => void;
}

/**
 * A leader of etcd sends up to 512 MiB ahead. This learner stops reading entries after this many
 * bytes, until the earlier ones need no memory any more.
 */
const AHEAD_BYTES_MAX = 32 * 1024 * 1024;
const SETTLED_POLL_MS = 5;

export class EtcdTransport implements PeerTransport {
  readonly #options: EtcdTransportOptions;
  readonly #translator: MessageTranslator;
  readonly #peers = new Map<bigint, PeerStreams>();
  #identity: Identity | null = null;
  #events: PeerEvents | null = null;
  #answers: PeerAnswers | null = null;
  #isDeaf = false;
  #isStopped = false;
  #isSettled: () => boolean = () => true;
  /** Bytes of entries since the last time that everything was settled. */
  #aheadBytes = 0;
  #isHeldBack = false;

  constructor(options: EtcdTransportOptions) {
    this.#options = options;
    this.#translator = new MessageTranslator(options.learnersMax, options.random);
  }

  /**
   * Called before `start`, once the storage is open and tells who this member is. `isSettled` tells
   * whether all entries that were received are on disk, and all committed ones in the database's file:
   * until then they take memory.
   */
  identify(identity: Identity, isSettled: () => boolean): void {
    this.#identity = identity;
    this.#isSettled = isSettled;
  }

  /** Answers requests of etcd's members on the peer URL. */
  readonly fetch = (request: Request): Promise<Response> | Response =>
    this.#answers?.fetch(request) ?? new Response("the member is not ready\n", { status: 503 });

  start(events: PeerEvents): void {
    const { random } = this.#options;
    this.#events = events;
    this.#answers = new PeerAnswers({
      identity: this.#identity!,
      isMember: (id) => this.#peers.has(id),
      openStream: (member, kind, signal) => this.#peers.get(member)!.answer(kind, signal),
      take: (message) => this.#receive([message]),
      takeSnapshot: async (body) => {
        if (this.#isDeaf) return "this learner no longer accepts data";
        return receiveSnapshot(body, events, random);
      },
      now: () => new Date(this.#options.clock.wallMs()),
    });
  }

  setPeers(peers: readonly PeerAddress[]): void {
    const { clock, logger, dial } = this.#options;
    for (const { id, peerUrls } of peers) {
      const known = this.#peers.get(id);
      if (known !== undefined) {
        known.urls = peerUrls;
        continue;
      }
      const streams = new PeerStreams(id, peerUrls, {
        clock,
        logger,
        dial,
        identity: this.#identity!,
        take: (messages) => this.#receive(messages),
        removed: () => {
          if (!this.#isDeaf) this.#events?.removed();
        },
      });
      this.#peers.set(id, streams);
    }
    const ids = new Set(peers.map(({ id }) => id));
    for (const [id, streams] of this.#peers) {
      if (ids.has(id)) continue;
      streams.stop();
      this.#peers.delete(id);
      this.#identity!.forget(id);
    }
  }

  /** etcd's members refuse each other; this learner gives nothing away. */
  setRemoved(): void {}

  /**
   * Ignores everything that arrives from now on, so that the state stays as it is. `false` ends
   * that, and raft asks for the rest.
   */
  setDeaf(isDeaf: boolean): void {
    this.#isDeaf = isDeaf;
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      const translated = this.#translator.sent(message);
      if (translated !== null)
        this.#peers.get(message.to)?.say(encoded(encodeEtcdMessage, translated));
    }
  }

  /** A learner has no one to send snapshots to. */
  sendSnapshot(
    _message: SnapshotMessage,
    source: SnapshotSource,
    done: (arrived: boolean) => void,
  ): void {
    source.close();
    this.#options.clock.soon(() => done(false));
  }

  /** etcd's members know none of the questions that members of cairn ask each other. */
  request(
    _to: bigint,
    _name: string,
    _body: Uint8Array,
    _timeoutMs: number,
    done: (answer: PeerAnswer | null) => void,
  ): void {
    this.#options.clock.soon(() => done(null));
  }

  activeSinceMs(member: bigint): number {
    return this.#peers.get(member)?.activeSinceMs ?? Number.NaN;
  }

  leaseObstacle(): string {
    return "it runs etcd";
  }

  stop(): void {
    this.#isDeaf = true;
    this.#isStopped = true;
    for (const streams of this.#peers.values()) streams.stop();
    this.#peers.clear();
  }

  #receive(messages: readonly EtcdMessage[]): void {
    if (this.#isDeaf) return;
    const translated: Message[] = [];
    const { version } = this.#identity!;
    try {
      for (const message of messages) {
        const known = this.#translator.received(message, version);
        if (known !== null) translated.push(known);
      }
    } catch (error) {
      if (!(error instanceof EtcdProblem)) throw error;
      this.#isDeaf = true;
      this.#options.onProblem(error);
      return;
    }
    if (translated.length > 0) this.#events?.receive(translated);
    this.#holdBack(messages);
  }

  #holdBack(messages: readonly EtcdMessage[]): void {
    for (const { entries } of messages) {
      for (let i = 0; i < entries.length; i++) this.#aheadBytes += entries[i]!.data.length;
    }
    if (this.#isHeldBack || this.#aheadBytes < AHEAD_BYTES_MAX) return;
    this.#isHeldBack = true;
    for (const streams of this.#peers.values()) streams.setEntriesPaused(true);
    this.#awaitSettled();
  }

  #awaitSettled(): void {
    if (this.#isStopped) return;
    if (!this.#isSettled()) {
      this.#options.clock.setTimer(SETTLED_POLL_MS, () => this.#awaitSettled());
      return;
    }
    this.#aheadBytes = 0;
    this.#isHeldBack = false;
    for (const streams of this.#peers.values()) streams.setEntriesPaused(false);
  }
}
