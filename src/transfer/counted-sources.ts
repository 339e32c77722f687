/**
 * Remembers the source keys that a move has counted, so that a key that is written again afterwards
 * is not also counted as skipped. Keys beyond the limits are not remembered.
 */

/** Maximum number of keys, and their maximum total size. */
const KEYS_MAX = 10_000;
const BYTES_MAX = 1024 * 1024;

/** Maps each byte to a character of its own. */
const decoder = new TextDecoder("latin1");

export class CountedSources {
  readonly #keys = new Set<string>();
  #bytes = 0;

  add(key: Uint8Array): void {
    if (this.#keys.size === KEYS_MAX || this.#bytes + key.length > BYTES_MAX) return;
    this.#bytes += key.length;
    this.#keys.add(decoder.decode(key));
  }

  has(key: Uint8Array): boolean {
    return this.#keys.has(decoder.decode(key));
  }
}
