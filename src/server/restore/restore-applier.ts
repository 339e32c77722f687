/**
 * Applies the log entry of a restore by making its image the database.
 *
 * The image adopts the cluster's state in one commit, and is then renamed to the database's name.
 * After a crash before the rename, the log is replayed up to the entry and both steps are repeated.
 * Raft and reads continue during the syncs, but no other entry is applied.
 * A member without a usable image fetches the database of a peer, as in a repair.
 */

import type { Steps } from "../../base/budget.ts";
import {
  type Database,
  DatabaseDamage,
  isCorruption,
  type LastRestore,
} from "../../database/index.ts";
import { type Clock, type Disk, DiskError, type Logger } from "../../io/index.ts";
import type { Entry, MemoryLog } from "../../raft/index.ts";
import {
  adoptImage,
  CommandKind,
  decodeCommand,
  type ReplySink,
  type RestoreRequest,
} from "../../state/machine/index.ts";
import { switchDatabaseInBackground } from "../../storage/index.ts";
import { MissedRestore } from "../corruption/corruption-guard.ts";
import type { StateReplacement } from "../snapshots/state-replacement.ts";
import type { LoadedImage, RestoreImages } from "./restore-images.ts";

export interface RestoreApplierParts {
  readonly images: RestoreImages;
  readonly log: Pick<MemoryLog, "setBaseIndex">;
  readonly replacement: Pick<StateReplacement, "replaceNow">;
  readonly database: Database;
  readonly disk: Disk;
  readonly databasePath: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly commit: (done?: () => void) => void;
  /** Lets the member apply entries again. */
  readonly resume: () => void;
  readonly reply: ReplySink;
  /** Returns true if the member has taken care of the corruption. */
  readonly contain: (error: unknown) => boolean;
  readonly onDiskFailure: (error: DiskError) => void;
}

export class RestoreApplier {
  /** True while no entry may be applied. */
  isWaiting = false;
  /** Called after each restore, before any other entry is applied. */
  onRestored: (request: RestoreRequest, restored: LastRestore) => void = () => {};
  readonly #parts: RestoreApplierParts;
  /** The image that is becoming the database. Each step ends with a wait for the disk. */
  #installation: { readonly image: LoadedImage; readonly steps: Steps<LastRestore> } | null = null;
  #isStopped = false;

  constructor(parts: RestoreApplierParts) {
    this.#parts = parts;
  }

  /** Whether the entry of a restore is being applied. Unlike `isWaiting`, it stays true between two steps. */
  get isActive(): boolean {
    return this.isWaiting || this.#installation !== null;
  }

  /** Returns false if the entry must be applied again once `isWaiting` is false. */
  apply(entry: Entry, request: RestoreRequest): boolean {
    const { log, commit, clock, logger, reply } = this.#parts;
    this.isWaiting = true;
    const restored = this.#step(entry, request);
    if (restored === null) return false;
    this.isWaiting = false;
    log.setBaseIndex(entry.index);
    this.onRestored(request, restored);
    // Raft can offer the restored state as a snapshot after the next commit.
    clock.soon(() => {
      if (!this.#isStopped) commit();
    });
    logger.info("applied a restore", {
      "restore-id": request.id,
      "applied-index": entry.index,
      "previous-rev": restored.previousRevision,
      "current-rev": restored.revision,
    });
    const { requestId, origin } = decodeCommand(entry.data)!;
    reply(requestId, CommandKind.restore, {}, origin);
    return true;
  }

  /** Ends an unfinished installation, because a received snapshot or the next start takes its place. */
  cancel(): void {
    if (this.#installation === null) return;
    const { database, loading } = this.#installation.image;
    this.#installation = null;
    this.isWaiting = false;
    loading.rows.discard();
    database.abandon(new Error("the restore was interrupted"), () => {});
  }

  stop(): void {
    this.#isStopped = true;
    this.cancel();
  }

  /** Returns null unless this step has completed the restore. */
  #step(entry: Entry, request: RestoreRequest): LastRestore | null {
    const { images } = this.#parts;
    if (this.#installation === null) {
      const image = images.loaded(request.id);
      if (image === null) {
        images.load(request.id).then(
          () => this.#resume(),
          (error) => this.#fail(error),
        );
        return null;
      }
      images.release();
      this.#installation = { image, steps: this.#install(image, entry, request) };
    }
    try {
      const step = this.#installation.steps.next();
      return step.done ? step.value : null;
    } catch (error) {
      this.#fail(error);
      return null;
    }
  }

  *#install(image: LoadedImage, entry: Entry, request: RestoreRequest): Steps<LastRestore> {
    const { images, replacement, database, disk, databasePath, clock, commit } = this.#parts;
    const resume = (): void => {
      if (this.#installation?.image === image) this.#resume();
    };
    // A disk may complete a sync before the step has ended.
    const onSynced = (error: DiskError | null = null): void => {
      if (error === null) clock.soon(resume);
      else this.#fail(error);
    };
    const restored = adoptImage(image.database, database, entry, request);
    // The new state must survive the loss of either meta page.
    for (let page = 0; page < 2; page++) {
      image.database.forceNextCommit();
      yield image.database.commit(onSynced);
    }
    yield switchDatabaseInBackground(disk, images.path(image.id), databasePath, onSynced);
    while (database.isCommitting()) yield commit(resume);
    this.#installation = null;
    image.loading.rows.raiseTo(restored.revision);
    replacement.replaceNow(image.database, image.loading, request.withUsers);
    return restored;
  }

  #resume(): void {
    if (this.#isStopped) return;
    this.isWaiting = false;
    this.#parts.resume();
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return;
    const { contain, onDiskFailure, databasePath } = this.#parts;
    if (error instanceof DiskError) {
      onDiskFailure(error);
      return;
    }
    if (!isCorruption(error)) throw error;
    const reason = `a restore cannot be applied: ${error.reason}`;
    const cause = error instanceof MissedRestore ? error : new DatabaseDamage(databasePath, reason);
    if (contain(cause)) return;
    onDiskFailure(new DiskError("open", databasePath, "", reason));
  }
}
