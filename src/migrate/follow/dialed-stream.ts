/**
 * A stream from one of etcd's members: this learner asks for it, and the member writes into the
 * answer for as long as the connection lasts. A stream that ends or falls silent is asked for
 * again.
 */
import { ProtoError } from "../../api/index.ts";
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import type { Clock, Timer } from "../../io/index.ts";
import {
  type Dial,
  DialFailure,
  type Dialing,
  hostField,
  type PeerSocket,
  parsePeerUrl,
  parseResponseHead,
  requestHead,
} from "../../peer/index.ts";
import type { EtcdMessage } from "../generated/messages.ts";
import { ChunkedBody } from "./chunked-body.ts";
import { type Identity, VERSION_HEADER } from "./identity.ts";
import { StreamDamage, type StreamReader } from "./stream-readers.ts";

/** The sum of etcd's default timeouts for the TCP connection and the TLS handshake. */
const DIAL_TIMEOUT_MS = 12_000;
/**
 * Pause between tries, as of etcd's members. They refuse a new member until they have heard of it.
 */
const RETRY_MS = 100;
const RETRY_MS_MAX = 1000;
/** Members write a sign of life every 1.7 seconds. */
const SILENCE_MS_MAX = 15_000;
const OK = 200;
const GONE = 410;

export interface DialedStreamParts {
  readonly clock: Clock;
  readonly dial: Dial;
  readonly identity: Identity;
  readonly member: bigint;
  /** The member's peer URLs as they are now. */
  readonly urls: () => readonly string[];
  readonly path: string;
  /** Creates a reader for a new connection. */
  readonly newReader: () => StreamReader;
  /** Gets the messages of one read. They hold only until this returns. */
  readonly take: (messages: readonly EtcdMessage[]) => void;
  /** Called with the reason when a connection ended or was refused. */
  readonly ended: (reason: string) => void;
  /** The member says that this learner was removed. */
  readonly removed: () => void;
}

export class DialedStream {
  /** Time when the current stream was opened; NaN without one. */
  openSinceMs = Number.NaN;
  readonly #parts: DialedStreamParts;
  #dialing: Dialing | null = null;
  #socket: PeerSocket | null = null;
  #timer: Timer | null = null;
  #isPaused = false;
  #attempts = 0;
  #failures = 0;
  #isStopped = false;

  constructor(parts: DialedStreamParts) {
    this.#parts = parts;
    this.#connect();
  }

  /** While it is paused, the member's messages wait in the buffers of the connection. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#socket?.pause();
    else this.#socket?.resume();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#dialing?.cancel();
    this.#socket?.destroy();
  }

  #connect(): void {
    const { dial, urls } = this.#parts;
    const all = urls();
    const url = all[this.#attempts++ % Math.max(1, all.length)] ?? "";
    this.#dialing = dial(url, DIAL_TIMEOUT_MS, (outcome) => {
      this.#dialing = null;
      if (this.#isStopped) return;
      if (outcome instanceof DialFailure) this.#retry(outcome.reason);
      else this.#ask(outcome, url);
    });
  }

  #ask(socket: PeerSocket, url: string): void {
    const { clock, identity, member, path } = this.#parts;
    this.#socket = socket;
    let isOpen = true;
    const end = (reason: string): void => {
      if (!isOpen) return;
      isOpen = false;
      socket.destroy();
      this.#socket = null;
      if (!this.#isStopped) this.#retry(reason);
    };
    const receive = this.#receiver(end);
    const watch = (): void => {
      this.#timer?.cancel();
      this.#timer = clock.setTimer(SILENCE_MS_MAX, () => {
        if (this.#isPaused) watch();
        else end("timed out waiting for data");
      });
    };
    socket.on("data", (chunk) => {
      if (!isOpen || this.#isStopped) return;
      watch();
      receive(chunk);
    });
    socket.on("error", (error) => end(error.message));
    socket.on("close", () => end("the connection was closed"));
    watch();
    if (this.#isPaused) socket.pause();
    const target = parsePeerUrl(url);
    const host = target === null ? "" : hostField(target);
    socket.write(requestHead(path, host, identity.requestFields(member)));
  }

  /** Reads the head of the answer, and then its body for as long as it comes. */
  #receiver(end: (reason: string) => void): (chunk: Uint8Array) => void {
    const { newReader } = this.#parts;
    let head = new Uint8Array(0);
    let body: ChunkedBody | null = null;
    const reader = newReader();
    return (chunk) => {
      let rest = chunk;
      if (body === null) {
        head = Buffer.concat([head, chunk]);
        const answer = parseResponseHead(head);
        if (answer === null) return;
        if (typeof answer === "string") return end(answer);
        const version = answer.headers.get(VERSION_HEADER) ?? "";
        if (answer.status !== OK) return this.#refused(answer.status, head, end);
        this.#parts.identity.noteVersion(this.#parts.member, version);
        this.openSinceMs = this.#parts.clock.monotonicMs();
        this.#failures = 0;
        body = new ChunkedBody();
        rest = head.subarray(answer.bodyOffset);
      }
      const problem = this.#read(body, reader, rest);
      if (problem !== null) end(problem);
    };
  }

  #read(body: ChunkedBody, reader: StreamReader, bytes: Uint8Array): string | null {
    const { take } = this.#parts;
    let problem: string | null = null;
    const isSound = body.read(bytes, (piece) => {
      if (problem !== null) return;
      const messages: EtcdMessage[] = [];
      try {
        reader.read(piece, (message) => messages.push(message));
      } catch (error) {
        if (!(error instanceof StreamDamage || error instanceof ProtoError)) throw error;
        problem = error.message;
      }
      if (messages.length > 0) take(messages);
    });
    if (!isSound) return "the response does not use chunked transfer encoding";
    return problem ?? (body.isOver ? "the member closed the stream" : null);
  }

  #refused(status: number, answer: Uint8Array, end: (reason: string) => void): void {
    if (status === GONE) this.#parts.removed();
    const text = Buffer.from(answer).toString("latin1").split("\r\n\r\n")[1] ?? "";
    end(`status ${status} ${text.trim()}`.trim());
  }

  #retry(reason: string): void {
    const { clock, ended } = this.#parts;
    this.openSinceMs = Number.NaN;
    this.#timer?.cancel();
    ended(reason);
    const pauseMs = backoffDelayMs(this.#failures++, RETRY_MS, RETRY_MS_MAX);
    this.#timer = clock.setTimer(pauseMs, () => this.#connect());
  }
}
