/** Keeps a member's position in its witness on its own disk, because the store cannot show that it has gone back. */

import * as z from "zod/mini";
import { WITNESS_FILE } from "../../base/member-paths.ts";
import type { Disk } from "../../io/index.ts";
import { readJsonFile, writeJsonFileInBackground } from "../../storage/index.ts";

const POSITION = z.object({
  voters: z.string(),
  series: z.string(),
  generation: z.int(),
  number: z.int(),
});

export type Position = z.output<typeof POSITION>;

export class WitnessMemory {
  readonly #disk: Disk;
  readonly #directory: string;
  #position: Position | null | undefined;
  #isStopped = false;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  read(): Position | null {
    if (this.#position !== undefined) return this.#position;
    // The previous process may have ended between its rename and its sync.
    this.#disk.syncDirectory(this.#directory);
    this.#position = readJsonFile(this.#disk, this.#directory, WITNESS_FILE, POSITION);
    return this.#position;
  }

  async write(position: Position): Promise<void> {
    this.#checkActive();
    await writeJsonFileInBackground(
      this.#disk,
      this.#directory,
      WITNESS_FILE,
      position,
      this.#checkActive,
    );
    this.#position = position;
  }

  stop(): void {
    this.#isStopped = true;
  }

  readonly #checkActive = (): void => {
    if (this.#isStopped) throw new Error("the member has stopped");
  };
}
