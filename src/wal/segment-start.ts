/**
 * First batch of a segment: version of the format, identity of the member, and the newest hard
 * state.
 */
import { encodeCbor } from "../base/cbor.ts";
import { crc32c } from "../base/crc32c.ts";
import type { HardState } from "../raft/index.ts";
import { BatchBuilder } from "./batch-builder.ts";
import type { BatchIdentity } from "./batch-header.ts";
import type { ChainState } from "./chain.ts";
import {
  FLAG_SEGMENT_START,
  FORMAT_VERSION,
  KIND_HARD_STATE,
  KIND_METADATA,
  KIND_SEGMENT_START,
} from "./format.ts";
import type { WalMetadata } from "./types.ts";

export interface SegmentStart {
  readonly bytes: Uint8Array;
  readonly identity: BatchIdentity;
}

/** Encodes the first batch of segment `sequence`, which continues the log at `chain`. */
export function encodeSegmentStart(
  sequence: number,
  chain: ChainState,
  metadata: WalMetadata,
  hardState: HardState,
  segmentBytes: number,
): SegmentStart {
  const { lastIndex, lastTerm } = chain.previous;
  const builder = new BatchBuilder();
  const version = encodeCbor([FORMAT_VERSION, segmentBytes]);
  builder.addRecord(KIND_SEGMENT_START, lastTerm, lastIndex, version);
  builder.addRecord(KIND_METADATA, 0, 0, encodeMetadata(metadata));
  addHardState(builder, hardState);
  const identity = builder.seal({
    number: chain.nextNumber,
    segment: sequence,
    offset: 0,
    flags: FLAG_SEGMENT_START,
    logId: logIdOf(metadata),
    lastIndex,
    lastTerm,
    previous: chain.previous,
  });
  return { bytes: builder.bytes.subarray(0, identity.bytes), identity };
}

/** The latest vote and its encoding. Nearly every batch has a hard state, but the vote rarely changes. */
let encodedVote: { readonly vote: bigint; readonly payload: Uint8Array } | null = null;

export function addHardState(builder: BatchBuilder, { term, vote, commit }: HardState): void {
  if (encodedVote?.vote !== vote) encodedVote = { vote, payload: encodeCbor([vote]) };
  builder.addRecord(KIND_HARD_STATE, term, commit, encodedVote.payload);
}

/** Returns the id of a log. Never 0, which means that it is not known yet. */
export function logIdOf(metadata: WalMetadata): number {
  return crc32c(encodeMetadata(metadata)) || 1;
}

function encodeMetadata(metadata: WalMetadata): Uint8Array {
  return encodeCbor([metadata.memberId, metadata.clusterId]);
}
