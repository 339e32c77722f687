/**
 * Receives snapshots from other members. The bytes go into a file beside the database, the whole
 * image is checked, and then raft is told. One transfer runs at a time. An interrupted one can be
 * resumed by its id while the process lives. The check also builds the key index for the installation.
 *
 * A failure, such as a full disk, ends only the transfer and never the member. The file is durable
 * under its final name before raft is told, so that the log may refer to it.
 */
import type { MemberInstruments } from "../../api/index.ts";
import { beforeEachStep, type Steps } from "../../base/budget.ts";
import { combineCrc32c, crc32c } from "../../base/crc32c.ts";
import { isCorruption } from "../../database/index.ts";
import { attempt, type Background, type Clock, DiskError, type Logger } from "../../io/index.ts";
import { agreedMembers, membersInStore } from "../../migrate/index.ts";
import type { StoreLoader } from "../../mvcc/index.ts";
import type { SnapshotMessage, SnapshotSink, SnapshotTransfer } from "../../peer/index.ts";
import type { AgreedMembers } from "../../state/cluster/index.ts";
import type { EntryChain } from "../../state/machine/index.ts";
import {
  configurationOf,
  contradictsChain,
  correctDatabase,
  OTHER_HISTORY,
  type ReceivedSnapshots,
  removeStaged,
  StagedFile,
  type StagingDisk,
  sameConfiguration,
  TransferProgress,
  type VerifiedDatabase,
  verifyDatabase,
} from "../../storage/index.ts";
import type { WriteAheadLog } from "../../wal/index.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import { KeyIndexBuilder } from "./key-index-builder.ts";

export interface SnapshotReceiverParts {
  readonly files: ReceivedSnapshots;
  readonly wal: Pick<WriteAheadLog, "requireRelease">;
  readonly background: Background;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly instruments: MemberInstruments;
  readonly staging: StagingDisk;
  readonly chain: EntryChain;
  readonly memory: Pick<MemoryGuard, "isExhausted">;
  /** Returns an unpredictable seed for the new key index. */
  readonly hashSeed: () => number;
  /** Returns raft's commit index. Snapshots up to there are not needed. */
  readonly commitIndex: () => number;
  /**
   * Hands the message to raft. Returns true if raft accepts the snapshot and will ask to install
   * it.
   */
  readonly deliver: (message: SnapshotMessage) => boolean;
}

export class SnapshotReceiver {
  /** Index of the latest snapshot that this member was offered and needed, or 0. */
  offeredIndex = 0;
  readonly #parts: SnapshotReceiverParts;
  #current: Arriving | null = null;
  #stopped = false;

  constructor(parts: SnapshotReceiverParts) {
    this.#parts = parts;
  }

  begin(transfer: SnapshotTransfer): SnapshotSink | null {
    if (this.#stopped) return null;
    const { files, commitIndex, clock, deliver } = this.#parts;
    const { index } = transfer.message.snapshot;
    if (index <= Math.max(commitIndex(), files.newestTaken())) {
      // Raft answers with its last index, and the sender continues with the entries after it.
      clock.soon(() => deliver(transfer.message));
      return null;
    }
    this.offeredIndex = index;
    const current = this.#current;
    if (current?.isTransfer(transfer)) return current.resume();
    if (current !== null && !current.yieldsTo(transfer)) return null;
    current?.abandon("it was superseded by another snapshot");
    this.#current = null;
    const file = this.#create(transfer);
    if (file === null) return null;
    this.#current = new Arriving(this.#parts, transfer, file, (ended) => {
      if (this.#current === ended) this.#current = null;
    });
    return this.#current.resume();
  }

  /** Returns how much of the current snapshot has arrived. */
  receivedBytes(): number {
    return this.#current?.receivedBytes ?? 0;
  }

  stop(): void {
    this.#stopped = true;
    this.#current?.abandon("the member is stopping");
    this.#current = null;
  }

  #create({ message, sizeBytes }: SnapshotTransfer): StagedFile | null {
    const { files, logger, staging, clock, instruments } = this.#parts;
    const { index } = message.snapshot;
    const path = files.partPathOf(index);
    try {
      const file = new StagedFile(staging, path, sizeBytes);
      file.observeSync = () => {
        const startMs = clock.monotonicMs();
        return () =>
          instruments.snapshotSyncSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      };
      logger.info("receiving database snapshot", {
        "incoming-snapshot-index": index,
        "incoming-snapshot-size-bytes": sizeBytes,
        "from-term": message.term,
      });
      return file;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      logger.warn("rejected a database snapshot", {
        path,
        error: error.message,
        "incoming-snapshot-size-bytes": sizeBytes,
      });
      return null;
    }
  }
}

/** One transfer, which may span several connections. */
class Arriving implements SnapshotSink {
  receivedBytes = 0;
  checksum = 0;
  readonly #parts: SnapshotReceiverParts;
  readonly #transfer: SnapshotTransfer;
  readonly #file: StagedFile;
  readonly #ended: (arriving: Arriving) => void;
  readonly #path: string;
  readonly #startMs: number;
  readonly #progress: TransferProgress;
  #state: "connected" | "suspended" | "finishing" | "over" = "suspended";
  /** Reason why the snapshot will be rejected, whatever else arrives. */
  #problem: string | null = null;
  #checking: Steps<string | null> | null = null;
  /** The complete key index, until raft accepts the snapshot. */
  #loader: StoreLoader | null = null;

  constructor(
    parts: SnapshotReceiverParts,
    transfer: SnapshotTransfer,
    file: StagedFile,
    ended: (arriving: Arriving) => void,
  ) {
    this.#parts = parts;
    this.#transfer = transfer;
    this.#file = file;
    this.#ended = ended;
    this.#path = parts.files.partPathOf(transfer.message.snapshot.index);
    this.#startMs = parts.clock.monotonicMs();
    this.#progress = new TransferProgress(parts, transfer.sizeBytes);
  }

  isTransfer({ id, sizeBytes, message }: SnapshotTransfer): boolean {
    const own = this.#transfer;
    return (
      id === own.id &&
      sizeBytes === own.sizeBytes &&
      message.from === own.message.from &&
      message.snapshot.index === own.message.snapshot.index
    );
  }

  /**
   * Resumes the transfer over a new connection. The previous connection is dead, even if that was
   * not noticed here.
   */
  resume(): SnapshotSink | null {
    if (this.#state === "finishing" || this.#problem !== null) return null;
    this.#state = "connected";
    return this;
  }

  /**
   * Returns whether the new transfer replaces this one: this one is interrupted, or the new one is
   * from the same sender or a newer leader.
   */
  yieldsTo({ message }: SnapshotTransfer): boolean {
    if (this.#state === "finishing") return false;
    const { from, term } = this.#transfer.message;
    return this.#state === "suspended" || message.from === from || message.term > term;
  }

  write(chunk: Uint8Array, checksum: number = crc32c(chunk)): void {
    if (this.#state !== "connected") return;
    const position = this.receivedBytes;
    if (position + chunk.length > this.#transfer.sizeBytes) {
      this.#problem ??= "received more bytes than were announced";
      return;
    }
    // Bytes count even after a failure, because the sender continues to the end, where it gets the
    // verdict.
    this.receivedBytes += chunk.length;
    this.#progress.update(this.receivedBytes);
    this.checksum = combineCrc32c(this.checksum, checksum, chunk.length);
    if (this.#problem !== null) return;
    this.#problem = attempt(() => this.#file.write(chunk))?.message ?? null;
  }

  suspend(): void {
    if (this.#state !== "connected") return;
    this.#state = "suspended";
    // A transfer whose file could not be written cannot be resumed.
    if (this.#problem !== null) this.abandon(this.#problem);
  }

  finish(done: (accepted: boolean) => void): void {
    if (this.#state !== "connected") {
      done(false);
      return;
    }
    if (this.receivedBytes < this.#transfer.sizeBytes)
      this.#problem ??= "the transfer is incomplete";
    if (this.#problem !== null) {
      this.abandon(this.#problem);
      done(false);
      return;
    }
    this.#state = "finishing";
    const isGood = (): boolean => this.#state === "finishing" && this.#problem === null;
    const end = (error: DiskError | null): void => {
      this.#problem ??= error?.message ?? null;
      const accepted = isGood();
      if (accepted) this.#offer();
      else this.abandon(this.#problem ?? "the member is stopping");
      done(accepted);
    };
    // The disk writes the rest of the file while the check reads it from the system's cache.
    let pending = 2;
    const conclude = (): void => {
      if (--pending > 0) return;
      if (isGood()) this.#keep(end);
      else end(null);
    };
    this.#file.finish((error) => {
      this.#problem ??= error?.message ?? null;
      conclude();
    });
    this.#check(conclude);
  }

  abandon(reason: string): void {
    if (this.#state === "over") return;
    this.#state = "over";
    const { files, logger } = this.#parts;
    const { index } = this.#transfer.message.snapshot;
    logger.warn("aborted receiving a database snapshot", {
      "incoming-snapshot-index": index,
      reason,
    });
    this.#checking?.return(null);
    this.#loader?.discard();
    this.#loader = null;
    this.#file.close();
    removeStaged(files.disk, this.#path);
    files.discard(index);
    this.#ended(this);
  }

  /**
   * Checks the whole image page by page, because a snapshot cannot be undone once the log refers to
   * it.
   */
  #check(done: () => void): void {
    const steps = this.#checkSteps();
    this.#checking = steps;
    this.#parts.background.add(() => {
      if (this.#state === "over") return false;
      const step = steps.next();
      if (!step.done) return true;
      this.#problem ??= step.value;
      done();
      return false;
    });
  }

  /** Returns the reason to reject the snapshot, or null. */
  *#checkSteps(): Steps<string | null> {
    const { files, hashSeed, memory, wal } = this.#parts;
    const builder = new KeyIndexBuilder(files.disk, this.#path, hashSeed());
    // An earlier snapshot that is waiting needs the memory for its own index.
    if (files.newestTaken() > 0) builder.close();
    // The check must finish even without memory for the index. The installation can restart the member to make room.
    const checkMemory = (): void => {
      if (memory.isExhausted()) builder.close();
    };
    try {
      const found = yield* beforeEachStep(
        verifyDatabase(files.disk, this.#path, builder.addRow),
        checkMemory,
      );
      if (typeof found === "string") return found;
      const mismatch = this.#mismatch(found);
      if (mismatch !== null) return mismatch;
      // After a crash, an earlier release would install the snapshot without looking into it.
      wal.requireRelease(found.release);
      this.#loader = yield* beforeEachStep(builder.finish(), checkMemory);
      this.#correct({ members: found.members, removedIds: found.removed });
      return null;
    } catch (error) {
      if (!(error instanceof DiskError || isCorruption(error))) throw error;
      return error.message;
    } finally {
      builder.close();
    }
  }

  #mismatch(found: VerifiedDatabase): string | null {
    const { snapshot } = this.#transfer.message;
    if (contradictsChain(found, this.#parts.chain)) return OTHER_HISTORY;
    if (found.index !== snapshot.index || found.term !== snapshot.term) {
      return (
        `it contains the state at index ${found.index} (term ${found.term}), but ` +
        `was announced as index ${snapshot.index} (term ${snapshot.term})`
      );
    }
    const isRight =
      this.#transfer.etcdStore !== undefined ||
      sameConfiguration(configurationOf(found.members), snapshot.configuration);
    return isRight ? null : "its membership differs from that in the snapshot message";
  }

  /** Corrects the members in a database sent by an etcd. The message lists the right ones. */
  #correct(stored: AgreedMembers): void {
    const { etcdStore, message } = this.#transfer;
    if (etcdStore === undefined) return;
    const described = membersInStore(etcdStore);
    const agreed = agreedMembers(
      message.snapshot.configuration,
      described.members.length > 0 ? described : stored,
    );
    const { files, logger } = this.#parts;
    correctDatabase(files.disk, this.#path, stored, agreed, logger);
  }

  /** Renames the file to its final name, durably. */
  #keep(done: (error: DiskError | null) => void): void {
    const { files } = this.#parts;
    const path = files.pathOf(this.#transfer.message.snapshot.index);
    const error = attempt(() => files.disk.rename(this.#path, path));
    if (error === null) files.disk.syncDirectoryInBackground(files.directory, done);
    else done(error);
  }

  #offer(): void {
    this.#state = "over";
    const { clock, instruments, files, logger, deliver } = this.#parts;
    instruments.snapshotSaveSeconds.observe((clock.monotonicMs() - this.#startMs) / 1000);
    this.#ended(this);
    const { message, sizeBytes } = this.#transfer;
    const { index } = message.snapshot;
    logger.info("received and saved database snapshot", {
      "incoming-snapshot-index": index,
      "incoming-snapshot-size-bytes": sizeBytes,
    });
    const loader = this.#loader;
    this.#loader = null;
    if (deliver(message)) {
      files.take(index, loader);
      return;
    }
    loader?.discard();
    logger.info("discarded an outdated database snapshot", {
      "snapshot-index": index,
    });
    files.discard(index);
  }
}
