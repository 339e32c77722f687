/** Disk in memory, for a member without files. */

import { parentDirectory } from "../base/directory-path.ts";
import { attempt } from "./attempt.ts";
import { ChunkedBytes } from "./chunked-bytes.ts";
import { type Disk, DiskError, type DiskFile, type OpenOptions } from "./disk.ts";

interface Content {
  readonly bytes: ChunkedBytes;
  lockedBy: MemoryFile | null;
}

const DIRECTORY = "directory";

const TEXTS = {
  ENOENT: "no such file or directory",
  EEXIST: "file already exists",
  EBADF: "the file is open for reading only",
};

function refuse(operation: string, path: string, code: keyof typeof TEXTS): never {
  throw new DiskError(operation, path, code, TEXTS[code]);
}

export class MemoryDisk implements Disk {
  readonly existsInBackground: undefined;
  readonly probe: undefined;
  readonly #nodes = new Map<string, Content | typeof DIRECTORY>();

  open(path: string, options: OpenOptions = {}): DiskFile {
    let node = this.#nodes.get(path);
    if (node !== undefined && options.exclusive) refuse("open", path, "EEXIST");
    if (node === undefined) {
      if (!options.create || !this.isDirectory(parentDirectory(path))) {
        refuse("open", path, "ENOENT");
      }
      node = { bytes: new ChunkedBytes(), lockedBy: null };
      this.#nodes.set(path, node);
    }
    if (node === DIRECTORY) refuse("open", path, "EEXIST");
    const content = node;
    const isCurrent = () => this.#nodes.get(path) === content;
    return new MemoryFile(path, content, isCurrent, options.readOnly === true);
  }

  exists(path: string): boolean {
    return this.#nodes.has(path);
  }

  isDirectory(path: string): boolean {
    return this.#nodes.get(path) === DIRECTORY;
  }

  freeBytes(): number {
    return Number.POSITIVE_INFINITY;
  }

  isMountOrLink(): boolean {
    return false;
  }

  list(path: string): string[] {
    if (!this.isDirectory(path)) refuse("list", path, "ENOENT");
    const inside = this.#below(path).map((each) => each.slice(path.length + 1));
    return inside.filter((name) => !name.includes("/")).sort();
  }

  makeDirectory(path: string): void {
    for (let each = path; !this.exists(each); each = parentDirectory(each)) {
      this.#nodes.set(each, DIRECTORY);
    }
  }

  rename(from: string, to: string): void {
    if (!this.exists(from)) refuse("rename", from, "ENOENT");
    for (const path of [from, ...this.#below(from)]) {
      this.#nodes.set(to + path.slice(from.length), this.#nodes.get(path)!);
      this.#nodes.delete(path);
    }
  }

  exchange(one: string, other: string): boolean {
    const aside = `${one}.exchanged`;
    this.rename(one, aside);
    this.rename(other, one);
    this.rename(aside, other);
    return true;
  }

  remove(path: string): void {
    if (!this.exists(path)) refuse("remove", path, "ENOENT");
    for (const each of [path, ...this.#below(path)]) this.#nodes.delete(each);
  }

  syncDirectoryInBackground(path: string, done: (error: DiskError | null) => void): void {
    setImmediate(
      done,
      attempt(() => this.syncDirectory(path)),
    );
  }

  syncDirectory(path: string): void {
    if (!this.isDirectory(path)) refuse("sync", path, "ENOENT");
  }

  #below(path: string): string[] {
    return [...this.#nodes.keys()].filter((each) => each.startsWith(`${path}/`));
  }
}

export class MemoryFile implements DiskFile {
  readonly path: string;
  readonly isCurrent: () => boolean;
  readonly #content: Content;
  readonly #isReadOnly: boolean;

  constructor(path: string, content: Content, isCurrent: () => boolean, isReadOnly: boolean) {
    this.path = path;
    this.isCurrent = isCurrent;
    this.#content = content;
    this.#isReadOnly = isReadOnly;
  }

  readAt(buffer: Uint8Array, offset: number, length: number, position: number): number {
    return this.#content.bytes.read(buffer, offset, length, position);
  }

  writeAt(buffer: Uint8Array, offset: number, length: number, position: number): void {
    this.#writable().write(buffer, offset, length, position);
  }

  writeManyAt(buffers: readonly Uint8Array[], position: number): void {
    for (const buffer of buffers) {
      this.writeAt(buffer, 0, buffer.length, position);
      position += buffer.length;
    }
  }

  sync(done: (error: DiskError | null) => void): void {
    setImmediate(done, null);
  }

  syncNow(): void {}

  sizeBytes(): number {
    return this.#content.bytes.length;
  }

  truncate(sizeBytes: number): void {
    this.#writable().resize(sizeBytes);
  }

  truncateInBackground(sizeBytes: number, done: (error: DiskError | null) => void): void {
    done(attempt(() => this.truncate(sizeBytes)));
  }

  preallocate(sizeBytes: number): void {
    this.#writable().resize(Math.max(sizeBytes, this.sizeBytes()));
  }

  tryLock(): boolean {
    this.#content.lockedBy ??= this;
    return this.#content.lockedBy === this;
  }

  close(): void {
    if (this.#content.lockedBy === this) this.#content.lockedBy = null;
  }

  #writable(): ChunkedBytes {
    if (this.#isReadOnly) refuse("write", this.path, "EBADF");
    return this.#content.bytes;
  }
}
