/** Keeps a member's position in its witness on its own disk, because the store cannot show that it has gone back. */

import * as z from "zod/mini";
import { type MemberPaths, WITNESS_FILE } from "../../base/member-paths.ts";
import type { Disk } from "../../io/index.ts";
import { readJsonFile, writeJsonFileInBackground } from "../../storage/index.ts";

const POSITION = z.object({
  voters: z.string(),
  series: z.string(),
  generation: z.int(),
  number: z.int(),
});

/**
 * Empty file in the snapshot directory, without which the stored series does not count. Release 0.16.0 may move to
 * another series without storing it, but each of its starts deletes all files with this ending.
 */
const CURRENT_FILE = "witness-is-current.snap.tmp";

export type Position = z.output<typeof POSITION>;
/** After a rollback, only the generation is known, so the member needs a series with a higher one. */
export type RememberedPosition = Omit<Position, "series"> & { readonly series: string | null };

export class WitnessMemory {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #snapshotDirectory: string;
  #position: RememberedPosition | null | undefined;
  #isStopped = false;

  constructor(disk: Disk, paths: MemberPaths) {
    this.#disk = disk;
    this.#directory = paths.memberDirectory;
    this.#snapshotDirectory = paths.snapshotDirectory;
  }

  read(): RememberedPosition | null {
    if (this.#position !== undefined) return this.#position;
    // The previous process may have ended between its rename and its sync.
    this.#disk.syncDirectory(this.#directory);
    const stored = readJsonFile(this.#disk, this.#directory, WITNESS_FILE, POSITION);
    this.#position = stored === null || this.#isCurrent() ? stored : { ...stored, series: null };
    return this.#position;
  }

  async write(position: Position): Promise<void> {
    this.#checkActive();
    // After a crash, the first position must not look outdated, and an outdated one must not look current.
    if (this.read() === null) this.#markCurrent();
    await writeJsonFileInBackground(
      this.#disk,
      this.#directory,
      WITNESS_FILE,
      position,
      this.#checkActive,
    );
    if (!this.#isCurrent()) this.#markCurrent();
    this.#position = position;
  }

  stop(): void {
    this.#isStopped = true;
  }

  #isCurrent(): boolean {
    return this.#disk.exists(`${this.#snapshotDirectory}/${CURRENT_FILE}`);
  }

  #markCurrent(): void {
    this.#disk.open(`${this.#snapshotDirectory}/${CURRENT_FILE}`, { create: true }).close();
    this.#disk.syncDirectory(this.#snapshotDirectory);
  }

  readonly #checkActive = (): void => {
    if (this.#isStopped) throw new Error("the member has stopped");
  };
}
