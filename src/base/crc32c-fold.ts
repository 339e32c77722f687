/**
 * Shortens a long message to a few hundred bytes that have the same CRC-32C, using only exclusive
 * or. This is several times faster than the lookup tables, which then handle the short message.
 *
 * The CRC's polynomial divides x^209 + x^144 + x^54 + x^39 + x^14 + 1, and therefore also the same
 * sum with every exponent multiplied by 16. Adding a multiple of the polynomial does not change the
 * CRC, so a byte can be cleared if it is added to five later bytes at fixed distances.
 *
 * JavaScript has no vector instructions, so the loop is a small WebAssembly function.
 */

/** Distances in bytes: (209 - exponent) * 16 bits for each of the lower terms. */
const DISTANCES: readonly number[] = [130, 310, 340, 390, 418];
const DISTANCE_MAX = 418;
const VECTOR_BYTES = 16;

/** Length of the shortened message: the longest distance, rounded up to whole vectors. */
export const FOLDED_BYTES = 432;
/** Maximum length of a message. It fits into the processor's first-level cache. */
export const FOLD_BYTES_MAX: number = 32 * 1024;

// The memory holds the shortened message, then zeros, and then the rest of the message.
const ZEROS_AT = 512;
const MESSAGE_AT = 1024;

type Combine = (target: number, source: number, targetEnd: number) => void;

export class Folder {
  /** After `fold`, the first FOLDED_BYTES bytes are the shortened message. */
  readonly memory: Uint8Array;
  readonly #combine: Combine;

  /** Returns null if the runtime cannot run WebAssembly with vector instructions. */
  static create(): Folder | null {
    try {
      return new Folder(new WebAssembly.Instance(new WebAssembly.Module(assemble())).exports);
    } catch {
      return null;
    }
  }

  private constructor(exports: Record<string, unknown>) {
    this.memory = new Uint8Array((exports.m as WebAssembly.Memory).buffer);
    this.#combine = exports.f as Combine;
  }

  /**
   * Shortens `message`, whose length must be a multiple of 16 above FOLDED_BYTES. Starting from a
   * register of zero, the shortened message leaves the same register as `message` does when it starts
   * from `register`.
   */
  fold(message: Uint8Array, register: number): void {
    const { memory } = this;
    const tailAt = MESSAGE_AT + message.length - FOLDED_BYTES;
    memory.set(message, MESSAGE_AT);
    for (let i = 0; i < 4; i++) memory[MESSAGE_AT + i]! ^= register >>> (8 * i);
    this.#combine(MESSAGE_AT, MESSAGE_AT - DISTANCE_MAX, tailAt);
    // The tail receives the earlier bytes, but its own bytes are not passed on.
    memory.copyWithin(0, tailAt, tailAt + FOLDED_BYTES);
    memory.copyWithin(tailAt, ZEROS_AT, ZEROS_AT + FOLDED_BYTES);
    this.#combine(0, tailAt - DISTANCE_MAX, FOLDED_BYTES);
  }
}

/**
 * Returns a module that exports one page of memory as "m", and this function as "f":
 *
 *   do {
 *     for (const distance of DISTANCES) vector[target] ^= vector[source + DISTANCE_MAX - distance];
 *     source += 16;
 *     target += 16;
 *   } while (target < targetEnd);
 *
 * The numbers are those of the binary format in the WebAssembly 2.0 specification.
 */
export function assemble(): Uint8Array<ArrayBuffer> {
  const [target, source, targetEnd] = [0, 1, 2];
  const get = (local: number): number[] => [0x20, local];
  const load = (offset: number): number[] => [0xfd, 0x00, 0, 0x80 | (offset & 0x7f), offset >> 7];
  const xor = [0xfd, 0x51];
  const store = [0xfd, 0x0b, 0, 0];
  const advance = (local: number): number[] => [
    ...get(local),
    0x41,
    VECTOR_BYTES,
    0x6a,
    0x21,
    local,
  ];
  const loop = (body: number[]): number[] => [0x03, 0x40, ...body, 0x0b];
  const repeatIfLess = [0x49, 0x0d, 0];
  const sized = (bytes: number[]): number[] => [bytes.length, ...bytes];

  const body = loop([
    ...[...get(target), ...get(target), ...load(0)],
    ...DISTANCES.toReversed().flatMap((it) => [...get(source), ...load(DISTANCE_MAX - it), ...xor]),
    ...store,
    ...[...advance(source), ...advance(target)],
    ...[...get(target), ...get(targetEnd), ...repeatIfLess],
  ]);
  const header = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const types = [1, ...sized([1, 0x60, 3, 0x7f, 0x7f, 0x7f, 0])];
  const functions = [3, ...sized([1, 0])];
  const memories = [5, ...sized([1, 1, 1, 1])];
  const exports = [7, ...sized([2, 1, "m".charCodeAt(0), 2, 0, 1, "f".charCodeAt(0), 0, 0])];
  const code = [10, ...sized([1, ...sized([0, ...body, 0x0b])])];
  return Uint8Array.from([...header, ...types, ...functions, ...memories, ...exports, ...code]);
}
