/**
 * Reads the body of a unary request, with a bound on its size, its time, and the bytes of the whole
 * process.
 */
import {
  type EtcdError,
  errContextDeadlineExceeded,
  errUnfinishedRequests,
} from "../../api/index.ts";
import { concatBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { type Clock, ResponsiveClock } from "../../io/index.ts";
import type { StepRunner } from "../fetch/streamed-response.ts";
import type { HeldBytes } from "./held-bytes.ts";
import { JsonSplitter, splitterParts } from "./json-splitter.ts";

/** Longest body in relation to the message, because of base64, names and white space. */
const BODY_BYTES_FACTOR = 4;
/** Longest time for a request body, as for the request of a gRPC call. */
export const BODY_TIMEOUT_MS = 5 * 60_000;

/** Returns the longest body for a message that may have `messageBytesMax` bytes as protobuf. */
export function jsonBytesMax(messageBytesMax: number): number {
  return messageBytesMax * BODY_BYTES_FACTOR;
}

export interface BodyLimits {
  readonly bytesMax: number;
  /** True if the body is a JSON object, and ends with it. */
  readonly isObject: boolean;
  readonly held: HeldBytes;
  readonly clock: Clock;
  readonly run: StepRunner;
}

/**
 * Returns the body, or the number of received bytes if it is too long, or an error. The bytes stay
 * counted in `held` until the caller releases them.
 */
export async function readBody(
  request: Request,
  { bytesMax, isObject, held, clock, run }: BodyLimits,
): Promise<Uint8Array | number | EtcdError> {
  const { body } = request;
  if (body === null) return EMPTY_BYTES;
  const announced = request.headers.get("content-length");
  if (announced !== null && Number(announced) > bytesMax) {
    body.cancel().catch(() => {});
    return Number(announced);
  }
  const end =
    announced === null && isObject
      ? new ObjectEnd(bytesMax, run)
      : new AnnouncedEnd(Number(announced ?? Number.POSITIVE_INFINITY));
  const reader = body.getReader();
  let isLate = false;
  const timer = ResponsiveClock.of(clock).setTimer(BODY_TIMEOUT_MS, () => {
    isLate = true;
    reader.cancel().catch(() => {});
  });
  try {
    const bytes = await readChunks(reader, end, bytesMax, held, () => isLate);
    held.setComplete(bytes instanceof Uint8Array);
    return bytes;
  } finally {
    timer.cancel();
  }
}

async function readChunks(
  reader: Pick<ReadableStreamDefaultReader<Uint8Array>, "read" | "cancel">,
  end: BodyEnd,
  bytesMax: number,
  held: HeldBytes,
  isLate: () => boolean,
): Promise<Uint8Array | number | EtcdError> {
  const parts: Uint8Array[] = [];
  let length = 0;
  for (;;) {
    const { done, value } = await reader.read();
    if (isLate()) return errContextDeadlineExceeded;
    if (done) break;
    length += value.length;
    const hasRoom = held.set(length);
    if (length > bytesMax || !hasRoom) {
      reader.cancel().catch(() => {});
      return hasRoom ? length : errUnfinishedRequests;
    }
    parts.push(value);
    if (await end.isReachedBy(value)) {
      reader.cancel().catch(() => {});
      break;
    }
  }
  return parts.length === 1 ? parts[0]! : concatBytes(parts);
}

/** Tells with which chunk a body is complete. */
interface BodyEnd {
  isReachedBy(chunk: Uint8Array): boolean | Promise<boolean>;
}

class AnnouncedEnd implements BodyEnd {
  #leftBytes: number;

  constructor(bytes: number) {
    this.#leftBytes = bytes;
  }

  isReachedBy(chunk: Uint8Array): boolean {
    this.#leftBytes -= chunk.length;
    return this.#leftBytes <= 0;
  }
}

/** Finds the end of the object in a body, which the client may keep open, as with a WebSocket. */
class ObjectEnd implements BodyEnd {
  readonly #splitter: JsonSplitter;
  readonly #run: StepRunner;

  constructor(bytesMax: number, run: StepRunner) {
    this.#splitter = new JsonSplitter(bytesMax);
    this.#run = run;
  }

  async isReachedBy(chunk: Uint8Array): Promise<boolean> {
    for (const part of splitterParts(chunk)) {
      const objects = await this.#run(this.#splitter.pushBytes(part));
      if (objects.length > 0 || this.#splitter.ended) return true;
    }
    return false;
  }
}
