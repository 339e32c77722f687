/**
 * Keeps the records of the cluster's restores in memory. They are read outside of calls and of
 * background work, where nothing would contain the error of a corrupt page.
 */
import {
  type Database,
  type LastRestore,
  readEndedRestores,
  readLastRestore,
  writeEndedRestores,
} from "../../database/index.ts";

export class RestoreHistory {
  /** Null if the cluster was never restored. */
  last: LastRestore | null = null;
  readonly #database: Database;
  #ended: readonly string[] = [];

  constructor(database: Database) {
    this.#database = database;
  }

  reload(): void {
    this.last = readLastRestore(this.#database);
    this.#ended = readEndedRestores(this.#database);
  }

  /** Returns whether a restore was applied or canceled, so that no later entry may use its image. */
  hasEnded(id: string): boolean {
    return this.#ended.includes(id);
  }

  cancel(id: string): void {
    if (!this.hasEnded(id)) this.#ended = writeEndedRestores(this.#database, [...this.#ended, id]);
  }
}
