/** Sends the response of a unary call as the service has encoded it, to a client that accepts protobuf. */
import { DELIMITED_PROTOBUF, encoded, PieceReader, type ProtoWriter } from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import type { ResponseMemory } from "../fetch/response-memory.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { PART_LENGTH, responseOf, type StepRunner } from "../fetch/streamed-response.ts";

/** Without `Vary`, a proxy that caches reads by their body would send protobuf to other clients. */
const HEADERS = { "Content-Type": DELIMITED_PROTOBUF, Vary: "Accept" };

/** Only a request that prefers exactly this type gets it, because etcd responds to all others with JSON. */
export function acceptsProtobuf(headers: Headers): boolean {
  return headers.get("accept")?.split(",", 1)[0] === DELIMITED_PROTOBUF;
}

/** `memory` holds the `byteCount` bytes of the pieces, and they are released as the client reads them. */
export async function protobufResponse(
  pieces: readonly Uint8Array[],
  byteCount: number,
  memory: ResponseMemory,
  run: StepRunner,
): Promise<Response> {
  const reader = new PieceReader([encoded(encodeLength, byteCount), ...pieces]);
  if (reader.byteCount > PART_LENGTH) return responseOf(partsOf(reader, memory, run), HEADERS);
  return sizedResponse(await run(nextPart(reader, memory)), 200, HEADERS);
}

function encodeLength(writer: ProtoWriter, length: number): void {
  writer.int64(length);
}

async function* partsOf(
  reader: PieceReader,
  memory: ResponseMemory,
  run: StepRunner,
): AsyncGenerator<Uint8Array, void> {
  try {
    while (reader.leftBytes > 0) yield await run(nextPart(reader, memory));
  } finally {
    memory.releaseAll();
  }
}

function* nextPart(reader: PieceReader, memory: ResponseMemory): Steps<Uint8Array> {
  const part = reader.take(Math.min(reader.leftBytes, PART_LENGTH));
  memory.release(part.length);
  budget.spendItem(part.length);
  if (budget.isSpent()) yield;
  return part;
}
