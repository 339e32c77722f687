/** Keeps a member from claiming the witness with an old copy of its disk, whose log ends before the archive. */
import type { RaftMember } from "../../raft/index.ts";
import type { WitnessTasks } from "./witness-tasks.ts";

/** Returns the last entry in the cluster's archive, or null if there is none. */
export type ArchiveEnd = () => Promise<{ readonly index: number; readonly term: number } | null>;

export class ArchiveComparison {
  readonly #raft: RaftMember;
  readonly #tasks: WitnessTasks;
  /** Null without an archive, and once its end is known or the member has caught up with its peer. */
  #archiveEnd: ArchiveEnd | null = null;

  constructor(raft: RaftMember, tasks: WitnessTasks) {
    this.#raft = raft;
    this.#tasks = tasks;
  }

  get isPending(): boolean {
    return this.#archiveEnd !== null;
  }

  /** Prevents claims until the log has reached the end of the archive. Must be called before the member starts. */
  require(archiveEnd: ArchiveEnd): void {
    this.#archiveEnd = archiveEnd;
    this.#raft.requireBeforeClaim(0, Number.POSITIVE_INFINITY);
  }

  /** Called once a proposal of this process has been applied. Its log then has all that was committed before. */
  onPublished(): void {
    if (this.#archiveEnd === null) return;
    this.#archiveEnd = null;
    this.#tasks.reset("archive");
    this.#raft.requireBeforeClaim(0, 0);
  }

  /** A disk can only have been replaced before this process started, so one comparison is enough. */
  run(): void {
    if (this.#archiveEnd === null) return;
    const end = this.#archiveEnd().catch(({ message }: Error) => {
      throw new Error(`this member cannot compare its log with the archive: ${message}`);
    });
    const retry = (): void => {
      if (this.#archiveEnd === null) this.#tasks.reset("archive");
      else this.#tasks.retry("archive", () => this.run());
    };
    void this.#tasks.await("archive", end, retry, (last) => {
      this.#archiveEnd = null;
      this.#raft.requireBeforeClaim(last?.index ?? 0, last?.term ?? 0);
    });
  }
}
