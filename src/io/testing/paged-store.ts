/** A backend that lists the objects of a FaultStore in pages, and treats the start of a listing as some stores do. */
import { type ListPage, ObjectStoreError, type StoreBackend } from "../object-store.ts";
import type { FaultStore } from "./fault-store.ts";

/** `unsorted` stores have an order of their own, and start at the position that the name would have in it. */
export const LISTING_KINDS = ["honors", "ignores", "rejects", "unsorted", "skips all"] as const;

export class PagedStore implements StoreBackend {
  readonly url = "s3://bucket";
  /** The start that each request for a page has named. */
  readonly starts: string[] = [];
  readonly #inner: FaultStore;
  readonly #kind: (typeof LISTING_KINDS)[number];
  readonly #pageSize: number;

  constructor(inner: FaultStore, kind: (typeof LISTING_KINDS)[number], pageSize: number) {
    this.#inner = inner;
    this.#kind = kind;
    this.#pageSize = pageSize;
  }

  create(name: string, bytes: Uint8Array): Promise<boolean> {
    return this.#inner.create(name, bytes);
  }

  read(name: string): Promise<Uint8Array | null> {
    return this.#inner.read(name);
  }

  remove(name: string): Promise<void> {
    return this.#inner.remove(name);
  }

  async list(prefix: string, _: unknown, token: string, after: string = ""): Promise<ListPage> {
    const kind = this.#kind;
    this.starts.push(after);
    if (after !== "" && kind === "rejects") {
      throw new ObjectStoreError("501 NotImplemented", { status: 501 });
    }
    if (after !== "" && kind === "skips all") return { objects: [], nextToken: "" };
    const keyOf = (name: string): string => (kind === "unsorted" ? `${Bun.hash(name)}` : name);
    const start = token || (after === "" || kind === "ignores" ? "" : keyOf(after));
    const left = (await this.#inner.list(prefix))
      .map((object) => ({ object, key: keyOf(object.name) }))
      .filter(({ key }) => key > start)
      .sort((one, other) => (one.key < other.key ? -1 : 1));
    const page = left.slice(0, this.#pageSize);
    const nextToken = left.length > page.length ? page.at(-1)!.key : "";
    return { objects: page.map(({ object }) => object), nextToken };
  }
}
