// Stores what mutation runs have computed, so that a later run can resume.

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export function hashOf(...parts: unknown[]): string {
  return Bun.hash(JSON.stringify(parts)).toString(16).padStart(16, "0").slice(0, 10);
}

/** A directory with one JSON file for each key. */
export class Cache<Value> {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  get(key: string): Value | undefined {
    const path = join(this.#directory, key);
    return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : undefined;
  }

  set(key: string, value: Value): Value {
    const path = join(this.#directory, key);
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(`${path}.tmp`, JSON.stringify(value));
    renameSync(`${path}.tmp`, path);
    return value;
  }

  clear(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
