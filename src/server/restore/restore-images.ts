/**
 * Keeps the images of restores beside the database until their log entries are applied.
 *
 *   restore-<id>.snap.db.part   being written; a start removes it
 *   restore-<id>.image          verified and durable; a log entry may refer to it
 *
 * The latest image stays open with its key index in memory, so that applying its entry takes no time.
 */
import { beforeEachStep, type Steps } from "../../base/budget.ts";
import { Database } from "../../database/index.ts";
import { type Disk, DiskError, type Pacing, paced, synced } from "../../io/index.ts";
import { removeStaged, verifyDatabase } from "../../storage/index.ts";
import { MissedRestore } from "../corruption/corruption-guard.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { Loading, StateReplacement } from "../snapshots/state-replacement.ts";

const IMAGE_NAME = /^restore-([0-9a-f]+)\.image$/;

export interface RestoreImagesParts {
  readonly disk: Disk;
  readonly directory: string;
  readonly pageCacheBytes: number;
  readonly pacing: Pacing;
  readonly memory: Pick<MemoryGuard, "isExhausted">;
  readonly replacement: Pick<StateReplacement, "loadingOf">;
  readonly onDiskFailure: (error: DiskError) => void;
}

export interface LoadedImage {
  readonly id: string;
  readonly database: Database;
  readonly loading: Loading;
}

export class RestoreImages {
  readonly #parts: RestoreImagesParts;
  #loaded: LoadedImage | null = null;
  #isStopped = false;

  constructor(parts: RestoreImagesParts) {
    this.#parts = parts;
  }

  path(id: string): string {
    return `${this.#parts.directory}/restore-${id}.image`;
  }

  partPath(id: string): string {
    return `${this.#parts.directory}/restore-${id}.snap.db.part`;
  }

  ids(): string[] {
    const { disk, directory } = this.#parts;
    return disk.list(directory).flatMap((name) => IMAGE_NAME.exec(name)?.[1] ?? []);
  }

  /** Returns the size of an image's file, which may extend beyond its last page. */
  fileBytes(id: string): number {
    const file = this.#parts.disk.open(this.path(id), { readOnly: true });
    try {
      return file.sizeBytes();
    } finally {
      file.close();
    }
  }

  hasLoaded(): boolean {
    return this.#loaded !== null;
  }

  loaded(id: string): LoadedImage | null {
    return this.#loaded?.id === id ? this.#loaded : null;
  }

  /** Verifies a written image, makes it durable and loads it. `checkActive` throws to abort. */
  async stage(id: string, checkActive: () => void): Promise<LoadedImage> {
    const { disk, directory, memory } = this.#parts;
    const check = (): void => {
      checkActive();
      if (!memory.isExhausted()) return;
      throw new Error("not enough memory to load the restored keys alongside the current ones");
    };
    this.#unload();
    const verified = await this.#run(verifyDatabase(disk, this.partPath(id)), check);
    if (typeof verified === "string") throw new Error(verified);
    disk.rename(this.partPath(id), this.path(id));
    await synced((done) => disk.syncDirectoryInBackground(directory, done));
    check();
    return this.load(id, check);
  }

  /** Opens an image and builds its key index. Throws DiskError, DatabaseDamage, TreeDamage. */
  async load(id: string, check: () => void = () => {}): Promise<LoadedImage> {
    const { disk, pageCacheBytes, replacement, onDiskFailure: onFailure } = this.#parts;
    const path = this.path(id);
    if (!disk.exists(path)) throw new MissedRestore(path, "the image of a restore is missing");
    const file = disk.open(path);
    let loading: Loading | null = null;
    try {
      // A killed process may have left a commit that is not durable.
      await synced((done) => file.sync(done));
      if (!file.tryLock()) throw new DiskError("lock", path, "", "locked by another process");
      const opening = Database.openSteps({ file, isSynced: true, pageCacheBytes, onFailure });
      const database = await this.#run(opening, check);
      loading = replacement.loadingOf(database);
      await this.#run(loadAll(loading), check);
      this.#unload();
      this.#loaded = { id, database, loading };
      return this.#loaded;
    } catch (error) {
      loading?.rows.discard();
      file.close();
      throw error;
    }
  }

  /** Forgets the loaded image, which the caller makes the database. */
  release(): void {
    this.#loaded = null;
  }

  /** Removes an image. No log entry that is yet to be applied may refer to it. */
  remove(id: string): void {
    const { disk } = this.#parts;
    if (this.#loaded?.id === id) this.#unload();
    for (const path of [this.partPath(id), this.path(id)]) removeStaged(disk, path);
  }

  stop(): void {
    this.#isStopped = true;
    this.#unload();
  }

  #unload(): void {
    this.#loaded?.loading.rows.discard();
    this.#loaded?.database.close();
    this.#loaded = null;
  }

  #run<Result>(steps: Steps<Result>, check: () => void): Promise<Result> {
    return runChecked(this.#parts.pacing, steps, () => {
      if (this.#isStopped) throw new Error("the member is stopping");
      check();
    });
  }
}

/** Runs steps in slices. `check` is called before each step and at the end, and throws to abort. */
export async function runChecked<Result>(
  pacing: Pacing,
  steps: Steps<Result>,
  check: () => void,
): Promise<Result> {
  const result = await paced(pacing, beforeEachStep(steps, check));
  check();
  return result;
}

function* loadAll(loading: Loading): Steps<void> {
  while (!loading.step()) yield;
}
