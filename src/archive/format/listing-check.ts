/**
 * Tests whether the listings of a store show the objects that it holds. Some stores change the names of objects, for
 * example by collapsing slashes, but not the prefix of a listing. Their archives would look empty.
 */
import { type ObjectStore, ObjectStoreError, pagesOf } from "../../io/index.ts";
import { UnsuitableStore } from "./archive-problem.ts";

/** An address with its slashes and backslashes cleaned, and the store that it names. */
export interface CleanedLocation {
  readonly address: string;
  readonly store: ObjectStore;
}

export class ListingCheck {
  readonly #store: ObjectStore;
  readonly #cleaned: CleanedLocation | null;
  #wasListed = false;

  constructor(store: ObjectStore, cleaned: CleanedLocation | null = null) {
    this.#store = store;
    this.#cleaned = cleaned;
  }

  /** Whether a listing has shown an object. A directory keeps every name, so it needs no test. */
  get hasPassed(): boolean {
    return this.#wasListed || this.#store.url.startsWith("file:");
  }

  /** Throws UnsuitableStore unless listings show this object, which must exist. */
  async require(name: string): Promise<void> {
    if (this.hasPassed) return;
    if (!(await isListed(this.#store, name))) {
      const cause = `${this.#store.url} does not list the objects that it stores`;
      throw new UnsuitableStore(
        `${cause}, so its data could not be found again. ${await this.#advice(name)}`,
      );
    }
    this.#wasListed = true;
  }

  async #advice(name: string): Promise<string> {
    const cleaned = this.#cleaned;
    try {
      if (cleaned !== null && (await isListed(cleaned.store, name))) {
        return `The store lists them at ${cleaned.address}, so use that address`;
      }
    } catch (error) {
      // The credentials may be limited to the prefix as it was given.
      if (!(error instanceof ObjectStoreError)) throw error;
    }
    return "Use a prefix that the store does not change, and a store with consistent listings";
  }
}

/** The name is also the prefix of neighbors such as `archives/`, which may hold any number of objects. */
async function isListed(store: ObjectStore, name: string): Promise<boolean> {
  for await (const page of pagesOf(store, name, "")) {
    if (page.some((object) => object.name === name)) return true;
  }
  return false;
}
