/**
 * Writes batches and marks to the newest segment. The log syncs them, and waits for that before the
 * next write.
 */
import { type Allocate, type Disk, type DiskFile, preallocate } from "../io/index.ts";
import type { BatchBuilder } from "./batch-builder.ts";
import type { ChainState } from "./chain.ts";
import { BATCH_HEADER_BYTES } from "./format.ts";
import type { SegmentStart } from "./segment-start.ts";
import { writeMark } from "./tail.ts";

export class SegmentWriter {
  readonly chain: ChainState;
  file: DiskFile;
  #fileBytes: number;
  #markWritten = false;

  /** `fileBytes` is the size to which the file is allocated. */
  constructor(file: DiskFile, fileBytes: number, chain: ChainState) {
    this.file = file;
    this.#fileBytes = fileBytes;
    this.chain = chain;
  }

  get fileBytes(): number {
    return this.#fileBytes;
  }

  /** True if there is a mark behind the last batch. */
  get markWritten(): boolean {
    return this.#markWritten;
  }

  /**
   * Returns whether a batch fits, with room for a mark behind it. An empty segment takes a batch of
   * any size.
   */
  fits(batchBytes: number): boolean {
    const end = this.chain.offset + batchBytes + BATCH_HEADER_BYTES;
    return end <= this.#fileBytes || this.chain.previous.offset === 0;
  }

  /** Writes the batch with one call and empties the builder. Returns the number of bytes. */
  writeBatch(
    builder: BatchBuilder,
    lastIndex: number,
    lastTerm: number,
    allocate: Allocate = preallocate,
  ): number {
    const chain = this.chain;
    const end = chain.offset + builder.sealedBytes + BATCH_HEADER_BYTES;
    if (end > this.#fileBytes) {
      allocate(this.file, end);
      this.#fileBytes = end;
    }
    const identity = builder.seal({
      number: chain.nextNumber,
      segment: chain.segment,
      offset: chain.offset,
      flags: 0,
      logId: chain.logId,
      lastIndex,
      lastTerm,
      previous: chain.previous,
    });
    this.file.writeAt(builder.bytes, 0, identity.bytes, chain.offset);
    builder.reset();
    chain.previous = identity;
    chain.offset += identity.bytes;
    chain.nextNumber++;
    this.#markWritten = false;
    return identity.bytes;
  }

  /** Writes a mark, which proves that the last batch was synced. The next batch overwrites it. */
  writeMark(flags: number): void {
    const bytes = new Uint8Array(BATCH_HEADER_BYTES);
    writeMark(bytes, this.chain, flags);
    this.file.writeAt(bytes, 0, bytes.length, this.chain.offset);
    this.#markWritten = true;
  }

  /** Continues in the next segment, whose first batch is durable. */
  switchTo(disk: Disk, path: string, fileBytes: number, start: SegmentStart): void {
    this.file.close();
    this.file = disk.open(path);
    this.#fileBytes = fileBytes;
    this.#markWritten = false;
    this.chain.segment++;
    this.chain.previous = start.identity;
    this.chain.offset = start.identity.bytes;
    this.chain.nextNumber++;
  }
}
