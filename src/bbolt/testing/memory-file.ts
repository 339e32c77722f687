/** File in memory for tests of this folder. Syncs complete when the test says so, and can fail. */
import { ChunkedBytes } from "../../io/chunked-bytes.ts";
import { DiskError } from "../../io/index.ts";
import { MemoryFile as PlainFile } from "../../io/memory-disk.ts";

export class MemoryFile extends PlainFile {
  /** Syncs that wait for completeSync(). */
  readonly waiting: ((error: DiskError | null) => void)[] = [];
  /** Number of writes until one fails half way. */
  failWriteAfter = Number.POSITIVE_INFINITY;
  failSync = false;

  constructor(bytes = new Uint8Array(0)) {
    const content = new ChunkedBytes(16 * 1024);
    content.write(bytes, 0, bytes.length, 0);
    super("memory.db", { bytes: content, lockedBy: null }, () => true, false);
  }

  /** Returns a copy of what is written. */
  content(): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array(this.sizeBytes());
    this.readAt(bytes, 0, bytes.length, 0);
    return bytes;
  }

  override writeAt(buffer: Uint8Array, offset: number, length: number, position: number): void {
    const fails = this.failWriteAfter-- <= 0;
    super.writeAt(buffer, offset, fails ? length >> 1 : length, position);
    if (fails) throw this.#failure("write");
  }

  override sync(done: (error: DiskError | null) => void): void {
    this.waiting.push(done);
  }

  completeSync(): void {
    const done = this.waiting.shift();
    done?.(this.failSync ? this.#failure("sync") : null);
  }

  override syncNow(): void {
    if (this.failSync) throw this.#failure("sync");
  }

  #failure(operation: string): DiskError {
    return new DiskError(operation, this.path, "EIO", "made to fail");
  }
}
