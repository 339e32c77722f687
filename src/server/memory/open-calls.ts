/** Counts the open calls of one endless method, because each keeps its memory even if all its requests are rejected. */
import type { CallContext, EtcdError } from "../../api/index.ts";
import { callsOf, type OpenKind } from "./open-kinds.ts";

interface Admission {
  refuseOpen(kind: OpenKind, count: number, ownCount: number): EtcdError | null;
  trackOpen(kind: OpenKind, count: () => number): void;
}

export class OpenCalls {
  readonly #memory: Admission;
  readonly #kind: OpenKind;
  readonly #byAddress = new Map<string, number>();
  #count = 0;

  constructor(memory: Admission, method: string) {
    this.#memory = memory;
    this.#kind = callsOf(method);
    memory.trackOpen(this.#kind, () => this.#count);
  }

  /** Returns the error for another call of this connection, or null if there is room. */
  refuse({ peerAddress }: CallContext): EtcdError | null {
    return this.#memory.refuseOpen(this.#kind, this.#count, this.#byAddress.get(peerAddress) ?? 0);
  }

  /** Counts a call until the result is first called. */
  add({ peerAddress }: CallContext): () => void {
    let isOpen = true;
    this.#change(peerAddress, 1);
    return () => {
      if (isOpen) this.#change(peerAddress, -1);
      isOpen = false;
    };
  }

  #change(address: string, by: number): void {
    const ownCount = (this.#byAddress.get(address) ?? 0) + by;
    if (ownCount === 0) this.#byAddress.delete(address);
    else this.#byAddress.set(address, ownCount);
    this.#count += by;
  }
}
