/**
 * Log file that is renamed when it is full, by the rules of etcd's library: backups are called
 * <name>-<time><extension>, old ones are removed, and the others may be compressed.
 */
import * as fs from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { unlinkWithoutWaiting } from "../free-space.ts";
import { platformFiles, syncFile } from "../platform/own-platform.ts";

export interface LogRotation {
  /** Largest size of a file, unless one line is longer. */
  readonly sizeBytesMax: number;
  /** Greatest age of backups; 0 for any. */
  readonly ageDaysMax: number;
  /** Greatest number of backups; 0 for any. */
  readonly backupsMax: number;
  /** True if the names of backups have local time, not UTC. */
  readonly isLocalTime: boolean;
  readonly isCompressed: boolean;
}

const FILE_MODE = 0o600;
const DAY_MS = 86_400_000;
const TIME = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/;
const COMPRESSED = ".gz";
const UNFINISHED = ".part";

interface Backup {
  readonly name: string;
  readonly time: string;
}

export class RotatingFile {
  readonly #path: string;
  readonly #rotation: LogRotation;
  readonly #wallMs: () => number;
  #descriptor: number;
  #isClosed = false;
  #sizeBytes: number;
  /** Resolves when the backups are tidied. Later requests wait for it. */
  #tidying: Promise<void> | null = null;
  #isAskedAgain = false;

  constructor(path: string, rotation: LogRotation, wallMs: () => number = Date.now) {
    this.#path = path;
    this.#rotation = rotation;
    this.#wallMs = wallMs;
    this.#descriptor = fs.openSync(path, "a", FILE_MODE);
    this.#sizeBytes = fs.fstatSync(this.#descriptor).size;
    this.#tidy();
  }

  /** Writes whole lines. Either all of them are written, or it throws. */
  write(lines: string | Uint8Array): void {
    // The system may have given the descriptor's number to another file.
    if (this.#isClosed) throw new Error(`${this.#path} is closed`);
    const bytes = typeof lines === "string" ? Buffer.from(lines) : lines;
    if (this.#sizeBytes > 0 && this.#sizeBytes + bytes.length > this.#rotation.sizeBytesMax) {
      this.#rotate();
    }
    let at = 0;
    try {
      // A disk that is nearly full writes a part, and fails at the next attempt.
      while (at < bytes.length) at += fs.writeSync(this.#descriptor, bytes, at);
      this.#sizeBytes += at;
    } catch (error) {
      this.#takeBack(at);
      throw error;
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // Closing a removed file frees its blocks, which can take long. The descriptor is released even after an error.
    fs.close(this.#descriptor, () => {});
  }

  /** Removes the end of the file, because a part of a line would spoil the next one. */
  #takeBack(bytes: number): void {
    const file = fs.fstatSync(this.#descriptor);
    if (bytes > 0 && file.isFile()) fs.ftruncateSync(this.#descriptor, file.size - bytes);
  }

  #rotate(): void {
    const { mode } = fs.fstatSync(this.#descriptor);
    fs.renameSync(this.#path, this.#newBackupPath());
    const next = fs.openSync(this.#path, "a", mode);
    fs.closeSync(this.#descriptor);
    this.#descriptor = next;
    this.#sizeBytes = 0;
    this.#tidy();
  }

  #newBackupPath(): string {
    const extension = extname(this.#path);
    const stem = this.#path.slice(0, this.#path.length - extension.length);
    // Two backups of one millisecond must have different names.
    for (let wallMs = this.#wallMs(); ; wallMs++) {
      const path = `${stem}-${this.#timeText(wallMs)}${extension}`;
      if (!fs.existsSync(path) && !fs.existsSync(path + COMPRESSED)) return path;
    }
  }

  #timeText(wallMs: number): string {
    const minutesEast = this.#rotation.isLocalTime ? -new Date(wallMs).getTimezoneOffset() : 0;
    const text = new Date(wallMs + minutesEast * 60_000).toISOString();
    return text.slice(0, -1).replaceAll(":", "-");
  }

  #tidy(): void {
    if (this.#tidying !== null) {
      this.#isAskedAgain = true;
      return;
    }
    this.#isAskedAgain = false;
    // The next rotation repeats a failed step. The log itself continues.
    const work = this.#tidyOnce().catch(() => {});
    this.#tidying = work.then(() => {
      this.#tidying = null;
      if (this.#isAskedAgain) this.#tidy();
    });
  }

  async #tidyOnce(): Promise<void> {
    const { ageDaysMax, backupsMax, isCompressed } = this.#rotation;
    const directory = dirname(this.#path);
    const oldest = ageDaysMax === 0 ? "" : this.#timeText(this.#wallMs() - ageDaysMax * DAY_MS);
    const times = new Set<string>();
    for (const { name, time } of this.#backups()) {
      times.add(time);
      if ((backupsMax > 0 && times.size > backupsMax) || time < oldest) {
        removeBackup(join(directory, name));
      } else if (isCompressed && !name.endsWith(COMPRESSED)) await compress(join(directory, name));
    }
  }

  /** Returns the backups, the newest first. */
  #backups(): Backup[] {
    const extension = extname(this.#path);
    const prefix = `${basename(this.#path, extension)}-`;
    const found: Backup[] = [];
    for (const name of fs.readdirSync(dirname(this.#path))) {
      const plain = name.endsWith(COMPRESSED) ? name.slice(0, -COMPRESSED.length) : name;
      if (!plain.startsWith(prefix) || !plain.endsWith(extension)) continue;
      const time = plain.slice(prefix.length, plain.length - extension.length);
      if (TIME.test(time)) found.push({ name, time });
    }
    return found.sort((a, b) => (a.time < b.time ? 1 : -1));
  }
}

/** Compresses a backup. The original is removed when the copy is durable. */
async function compress(path: string): Promise<void> {
  const { pipeline } = await import("node:stream/promises");
  const { createGzip } = await import("node:zlib");
  const unfinished = path + COMPRESSED + UNFINISHED;
  const { mode } = fs.statSync(path);
  const target = fs.createWriteStream(unfinished, { mode });
  await pipeline(fs.createReadStream(path), createGzip(), target);
  const copy = await fs.promises.open(unfinished, "r+");
  await syncFile(copy.fd).finally(() => copy.close());
  fs.renameSync(unfinished, path + COMPRESSED);
  await platformFiles.syncDirectoryAsync(dirname(path));
  removeBackup(path);
}

function removeBackup(path: string): void {
  unlinkWithoutWaiting(path, () => fs.rmSync(path));
}
