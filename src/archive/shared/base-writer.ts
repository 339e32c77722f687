/** Uploads the member's database as a base, waits for its commit, and removes the objects that it has replaced. */
import { DiskError, type Logger } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem, isArchiveError } from "../format/archive-problem.ts";
import { ObjectKind } from "../format/envelope.ts";
import { forEachPart } from "../format/slices.ts";
import type { FileImage, LogSource } from "../timeline/log-source.ts";
import { type Head, newObjectId, objectName, partNames, type SharedBase } from "./head.ts";
import { removeGarbage } from "./retention.ts";

const PART_BYTES = 1 << 20;
const INTERRUPTED = "the maintenance was interrupted, or another program's came first; try again";

export interface BaseWriterParts {
  readonly archive: ArchiveFiles;
  readonly logger: Logger;
  readonly source: Pick<LogSource, "openDatabase">;
  readonly uploadsMax: number;
  readonly shrink: () => Promise<void>;
  /** Resolves with the latest head once that has the base, or can no longer gain it. */
  readonly commit: (base: SharedBase) => Promise<Head>;
  readonly onFinished: () => void;
}

export class BaseWriter {
  /** The current run, which resolves with the cause of its failure or with null. */
  running: Promise<string | null> | null = null;
  readonly #parts: BaseWriterParts;
  #image: Promise<FileImage> | null = null;
  #isStopped = false;

  constructor(parts: BaseWriterParts) {
    this.#parts = parts;
  }

  /** Starts a run unless one is in progress. The member must have applied all commits of the head. */
  start(head: Head): Promise<string | null> {
    this.running ??= this.#run(head);
    return this.running;
  }

  /** Resolves when the database may be closed. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#closeImage();
  }

  async #run(head: Head): Promise<string | null> {
    const { archive, logger, shrink, commit, onFinished } = this.#parts;
    try {
      // A failed listing leaves garbage, but must not let the log grow, so its error is thrown only after the commit.
      const listing = archive.store.list(objectName(head, ""));
      await Promise.all([Promise.allSettled([listing]), shrink()]);
      if (this.#isStopped) return INTERRUPTED;
      const base = await this.#upload(head).finally(() => this.#closeImage());
      const committed = await commit(base);
      if (committed.bases.at(-1)?.id !== base.id) return INTERRUPTED;
      await removeGarbage(archive, committed, await listing);
      return null;
    } catch (error) {
      // The member revokes the image of an upload that has stalled.
      if (!(error instanceof DiskError || isArchiveError(error))) throw error;
      if (!this.#isStopped)
        logger.warn("the maintenance of the shared store failed", { error: error.message });
      return error.message;
    } finally {
      this.running = null;
      if (!this.#isStopped) onFinished();
    }
  }

  async #upload(head: Head): Promise<SharedBase> {
    const { archive, source, uploadsMax } = this.#parts;
    this.#image = source.openDatabase();
    const image = await this.#image;
    const { sequence, nonce } = head.tail.at(-1)!;
    const id = newObjectId(archive, head);
    const base = { sequence, nonce, id, bytes: image.totalBytes, partBytes: PART_BYTES };
    const names = partNames(head, base);
    await forEachPart(names.length, uploadsMax, async (number) => {
      if (this.#isStopped) throw new ArchiveProblem(INTERRUPTED);
      const part = new Uint8Array(Math.min(PART_BYTES, base.bytes - number * PART_BYTES));
      image.readAt(number * PART_BYTES, part);
      await archive.create(names[number]!, ObjectKind.part, part);
    });
    return base;
  }

  async #closeImage(): Promise<void> {
    const image = this.#image;
    this.#image = null;
    (await image)?.close();
  }
}
