/**
 * Applies the log entry of a restore by making its image the database.
 *
 * The image adopts the cluster's state in one commit, and is then renamed to the database's name.
 * After a crash before the rename, the log is replayed up to the entry and both steps are repeated.
 * A member without a usable image fetches the database of a peer, as in a repair.
 */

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
import { MissedRestore } from "../corruption/corruption-guard.ts";
import { switchDatabase } from "../install/switch-database.ts";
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
  #isStopped = false;

  constructor(parts: RestoreApplierParts) {
    this.#parts = parts;
  }

  /** Returns false if the entry must be applied again once `isWaiting` is false. */
  apply(entry: Entry, request: RestoreRequest): boolean {
    const { images, log, database, commit, clock, logger, reply } = this.#parts;
    const image = images.loaded(request.id);
    if (image === null || database.isCommitting()) {
      this.isWaiting = true;
      if (image !== null) commit(() => this.#resume());
      else {
        images.load(request.id).then(
          () => this.#resume(),
          (error) => this.#fail(error),
        );
      }
      return false;
    }
    let restored: LastRestore;
    try {
      restored = this.#install(image, entry, request);
    } catch (error) {
      this.isWaiting = true;
      this.#fail(error);
      return false;
    }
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

  stop(): void {
    this.#isStopped = true;
  }

  #install(image: LoadedImage, entry: Entry, request: RestoreRequest): LastRestore {
    const { images, replacement, database, disk, databasePath } = this.#parts;
    const restored = adoptImage(image.database, database, entry, request);
    image.database.commitToBothMetasNow();
    switchDatabase(disk, images.path(image.id), databasePath, { keepsIndex: true });
    images.release();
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
