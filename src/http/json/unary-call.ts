/** Unary call through the gateway. */
import {
  type CallContext,
  droppedResponseError,
  type EtcdError,
  encodedPieces,
  errContextCanceled,
  GrpcCode,
  type MethodRow,
  outlineOf,
  PieceReader,
  type UnaryCall,
} from "../../api/index.ts";
import { encodeJson, measureJson } from "../../api/json/index.ts";
import type { Clock } from "../../io/index.ts";
import type { ChunkSizes } from "../fetch/fetch-handler.ts";
import type { ResponseMemory } from "../fetch/response-memory.ts";
import { type StepRunner, textResponse } from "../fetch/streamed-response.ts";
import type { MethodCounter } from "./call-counters.ts";
import { CallEnd } from "./call-end.ts";
import { errorResponse, JSON_CONTENT_TYPE } from "./http-status.ts";
import { asOneChunk, UNMEASURED_BYTES_MAX } from "./message-chunks.ts";
import { protobufResponse } from "./protobuf-response.ts";

const RESULT_HEADERS = {
  "Content-Type": JSON_CONTENT_TYPE,
  "Grpc-Metadata-Content-Type": "application/grpc",
};

/**
 * Longest response that has a Content-Length if it could be a chunk, as in etcd. Net::Etcd reads a
 * chunk as a whole, but parses a body of known length after its first read from the socket.
 */
const SIZED_LENGTH_MAX = 2048;

export interface UnaryCallParts {
  readonly row: MethodRow;
  readonly run: StepRunner;
  readonly memory: ResponseMemory;
  readonly chunks: ChunkSizes | undefined;
  /** True if the client wants the response as protobuf. Errors are always JSON. */
  readonly isProtobuf: boolean;
  readonly counter: MethodCounter;
  readonly respond: (response: Response | Promise<Response>) => void;
  readonly onFailed: (error: EtcdError) => void;
  /** Called with the response and its size, or the text of the error, when the service is done. */
  readonly onAnswered: (response: unknown, responseBytes: number, error: string) => void;
}

export class JsonUnaryCall implements UnaryCall<unknown> {
  readonly context: CallContext;
  readonly #parts: UnaryCallParts;
  readonly #end: CallEnd;

  constructor(context: CallContext, parts: UnaryCallParts) {
    this.context = context;
    this.#parts = parts;
    this.#end = new CallEnd(parts.counter, context.span, (error) => this.fail(error));
  }

  get aborted(): boolean {
    return this.#end.isAborted;
  }

  succeed(response: unknown): void {
    const { row, run, memory, chunks, counter, respond, onAnswered } = this.#parts;
    const pieces = encodedPieces(row.encodeResponse, response);
    const reader = new PieceReader(pieces);
    if (!this.#end.isReached && !memory.hold(reader.byteCount)) {
      this.fail(droppedResponseError(row, outlineOf(response)));
      return;
    }
    onAnswered(response, reader.byteCount, "");
    if (!this.#end.reach(GrpcCode.OK)) return;
    counter.send();
    const checked = (rendered: Response): Response =>
      memory.fits(rendered)
        ? rendered
        : this.#errorResponse(droppedResponseError(row, outlineOf(response)));
    if (this.#parts.isProtobuf) {
      respond(
        protobufResponse(pieces, reader.byteCount, memory, run).then(checked, canceledResponse),
      );
      return;
    }
    const texts = memory.releasing(reader, encodeJson(row.responseType, reader));
    if (chunks === undefined) {
      respond(textResponse(texts, RESULT_HEADERS, run).then(checked, canceledResponse));
      return;
    }
    const isSmall = reader.byteCount <= UNMEASURED_BYTES_MAX;
    const size = isSmall ? null : measureJson(row.responseType, new PieceReader(pieces));
    const chunk = asOneChunk(chunks, texts, size);
    respond(
      textResponse(chunk, RESULT_HEADERS, run, SIZED_LENGTH_MAX).then(checked, canceledResponse),
    );
  }

  fail(error: EtcdError): void {
    this.#parts.onAnswered(null, 0, error.message);
    if (this.#end.reach(error.code, error.message)) this.#parts.respond(this.#errorResponse(error));
  }

  #errorResponse(error: EtcdError): Response {
    this.#parts.onFailed(error);
    return errorResponse(error);
  }

  onAbort(listener: () => void): void {
    this.#end.onAbort(listener);
  }

  /** Watches the deadline and the client. Called when the service has the call. */
  watch(clock: Clock, signal: AbortSignal): void {
    this.#end.watch(clock, this.context.deadlineMs, signal);
  }
}

/** Returns the response for work that stopped because its client left. Other errors are bugs. */
export function canceledResponse(error: unknown): Response {
  if (error !== errContextCanceled) throw error;
  return errorResponse(errContextCanceled);
}
