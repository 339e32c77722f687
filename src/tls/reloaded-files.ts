/**
 * Reads the TLS files again and again. An unusable file is replaced by its last usable content, so that it does not
 * keep the others from taking effect: a new certificate without its key must not delay a revocation.
 */
import { isDeepStrictEqual } from "node:util";
import type { TlsFiles } from "./tls-files.ts";
import { type PartReader, readTlsMaterial, type TlsMaterial, type TlsPart } from "./tls-options.ts";

const KEY_PAIRS: readonly TlsPart[] = ["server", "client"];

export class ReloadedFiles {
  readonly #files: TlsFiles;
  #parts = new Map<TlsPart, unknown>();
  material: TlsMaterial;
  /** Errors of the files whose earlier content is in use. */
  problems: ReadonlyMap<TlsPart, string> = new Map();

  /** Throws TlsConfigError. */
  constructor(files: TlsFiles) {
    this.#files = files;
    this.material = this.#read(new Map());
  }

  reload(): void {
    try {
      this.material = this.#read(new Map());
    } catch (error) {
      this.#keepRejected(messageOf(error));
    }
  }

  /** The TLS library does not say which file it has rejected, but it is most likely a key pair. */
  #keepRejected(message: string): void {
    const problemsOf = (parts: readonly TlsPart[]): Map<TlsPart, string> =>
      new Map(parts.map((part) => [part, message]));
    try {
      this.material = this.#read(problemsOf(KEY_PAIRS));
    } catch {
      this.material = this.#read(problemsOf([...KEY_PAIRS, "authorities"]));
    }
  }

  /** Keeps the parts that already have a problem, and adds those that turn out to have one. */
  #read(problems: Map<TlsPart, string>): TlsMaterial {
    const parts = new Map(this.#parts);
    const readPart: PartReader = <Value>(part: TlsPart, read: () => Value): Value => {
      try {
        if (!problems.has(part)) parts.set(part, read());
      } catch (error) {
        if (!parts.has(part)) throw error;
        problems.set(part, messageOf(error));
      }
      return parts.get(part) as Value;
    };
    const material = readTlsMaterial(this.#files, readPart);
    const isUnchanged = problems.size > 0 && isDeepStrictEqual(parts, this.#parts);
    this.#parts = parts;
    this.problems = problems;
    return isUnchanged ? this.material : material;
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
