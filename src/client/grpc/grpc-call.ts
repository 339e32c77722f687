/**
 * One gRPC call over one HTTP/2 stream, of any kind: it sends and receives messages and has one
 * outcome. Retries and deadlines belong to its callers.
 *
 * Invariants: `onClose` comes exactly once and last; after `cancel` nothing but `onClose` comes.
 */
import { EtcdError, errContextCanceled, GrpcCode, IDEMPOTENCY_KEY } from "../../api/index.ts";
import { UnsentError } from "../calls/caller.ts";
import type { ClientSession, StreamRequest } from "../http2/client-session.ts";
import type { SessionStream, StreamReader } from "../http2/session-stream.ts";
import { type Headers, statusOf, transportErrorOf } from "../http2/status.ts";
import { FrameReader, OversizedMessageError } from "./frame-reader.ts";

/** Bytes of an oversized response that are awaited, because they tell the outcome of a write. */
const HEAD_BYTES = 64;

export interface CallListener {
  onMessage(message: Uint8Array): void;
  onClose(error: EtcdError | null): void;
}

export class GrpcCall implements StreamReader {
  /** Whether the response has echoed an idempotency key. */
  hasEcho = false;
  readonly #stream: SessionStream;
  readonly #listener: CallListener;
  readonly #frames: FrameReader;
  readonly #session: ClientSession;
  #status: EtcdError | null | undefined;
  #isOver = false;

  constructor(
    session: ClientSession,
    request: StreamRequest,
    receiveBytesMax: number,
    listener: CallListener,
  ) {
    this.#listener = listener;
    this.#session = session;
    this.#frames = new FrameReader(receiveBytesMax, (message) => {
      if (!this.#isOver) listener.onMessage(message);
    });
    this.#stream = session.open(request, this);
  }

  /** Sends an already framed message; false asks the caller to wait. */
  send(frame: Uint8Array): boolean {
    return this.#stream.write(frame);
  }

  /** Sends the only message of a call and closes this half. */
  sendLast(frame: Uint8Array): void {
    this.#stream.write(frame, true);
  }

  endSending(): void {
    this.#stream.endWriting();
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  cancel(): void {
    this.#abort(errContextCanceled);
  }

  /** Asks at once whether the server is still there, because an answer is overdue. */
  doubt(): void {
    this.#session.probe();
  }

  onHeaders(headers: Headers): void {
    if (this.#status === undefined) this.#status = statusOf(headers);
    this.hasEcho ||= headers[IDEMPOTENCY_KEY] !== undefined;
    const isFirst = headers[":status"] !== undefined;
    const broken = this.#status === undefined && isFirst ? transportErrorOf(headers) : null;
    if (broken !== null) this.#abort(broken);
  }

  onData(bytes: Uint8Array): void {
    if (this.#isOver) return;
    const error = this.#frames.push(bytes);
    const awaitsHead =
      error instanceof OversizedMessageError &&
      error.head.length < Math.min(error.length, HEAD_BYTES);
    if (error !== null && !awaitsHead) this.#abort(error);
  }

  onEnd(isUnprocessed: boolean): void {
    this.#end(this.#outcome(isUnprocessed));
  }

  #abort(error: EtcdError): void {
    if (this.#isOver) return;
    this.#end(error);
    this.#stream.cancel();
  }

  #end(outcome: EtcdError | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#listener.onClose(outcome);
  }

  #outcome(isUnprocessed: boolean): EtcdError | null {
    if (this.#status === null && this.#frames.midMessage) {
      return new EtcdError(GrpcCode.Internal, "unexpected EOF");
    }
    if (this.#status !== undefined) return this.#status;
    const Failure = isUnprocessed ? UnsentError : EtcdError;
    return new Failure(GrpcCode.Unavailable, this.#session.whyEnded);
  }
}
