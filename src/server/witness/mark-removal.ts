/**
 * Deletes the marks of removed members. A peer that a forced recovery has removed does not know that, and could still
 * claim the witness.
 */
import type { Logger } from "../../io/index.ts";
import type { Configuration } from "../../raft/index.ts";
import type { WitnessRecords } from "./witness-records.ts";
import type { WitnessTasks } from "./witness-tasks.ts";

export interface MarkRemovalParts {
  readonly records: WitnessRecords;
  readonly removedIds: () => readonly bigint[];
  readonly logger: Logger;
}

export class MarkRemoval {
  /** Whether a removed member may still have its mark. */
  isPending = false;
  readonly #parts: MarkRemovalParts;
  readonly #tasks: WitnessTasks;
  #configuration: Configuration | null = null;

  constructor(parts: MarkRemovalParts, tasks: WitnessTasks) {
    this.#parts = parts;
    this.#tasks = tasks;
  }

  /** Begins a removal at the first call, and whenever the members have changed. */
  noteMembers(configuration: Configuration): void {
    if (configuration === this.#configuration) return;
    this.#configuration = configuration;
    this.isPending = true;
    this.#tasks.schedule("removal", 0, () => this.#remove());
  }

  #remove(): void {
    const { records, removedIds, logger } = this.#parts;
    const configuration = this.#configuration;
    records.removeMarks(removedIds()).then(
      () => {
        // A later change may have removed another member, and has begun its own deletion.
        if (configuration !== this.#configuration) return;
        this.isPending = false;
        this.#tasks.reset("removal");
      },
      ({ message }: Error) => {
        if (!this.#tasks.isRetrying("removal")) {
          logger.warn("cannot reach the witness; a removed member may still be able to claim it", {
            error: message,
          });
        }
        this.#tasks.retry("removal", () => this.#remove());
      },
    );
  }
}
