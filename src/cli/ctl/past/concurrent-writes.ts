/**
 * Finds what other clients change while a restore writes its keys back. The guards of its transactions cover only the
 * keys that are yet to be written, and a client may change the others after it has read a half-restored store.
 */
import type { KeyValue } from "../../../api/index.ts";
import {
  copyBytes,
  EMPTY_BYTES,
  equalBytes,
  latin1Text,
  rangeOfPrefix,
} from "../../../base/bytes.ts";
import { recordOf } from "../../../transfer/etcd/index.ts";
import { expiryChecker, Ownership } from "../../../transfer/index.ts";
import type { Session } from "../session.ts";
import { GrpcStore } from "../transfer/grpc-store.ts";
import { replayEvents } from "./key-changes.ts";

const ALL_KEYS = { key: EMPTY_BYTES, isPrefix: true };
const TRACKED_BYTES_MAX = 64 << 20;
/** Estimated memory that a tracked key takes besides its name and value. */
const KEY_OVERHEAD_BYTES = 512;

interface Change {
  readonly key: Uint8Array;
  /** Revision of the first write, or 0 if that has created the key. */
  readonly firstRevision: number;
  /** The version before the first write. It is missing until it has been read. */
  before?: KeyValue | undefined;
  after: KeyValue | undefined;
}

/** Reads each revision of another client at once, because the restore's own writes can make a full store compact. */
export class ConcurrentWrites {
  readonly #session: Session;
  readonly #changes = new Map<string, Change>();
  #trackedBytes = 0;
  #revision: number;
  #reading: Promise<void> = Promise.resolve();

  /** `revision` is the one with which the restore has compared its keys. */
  constructor(session: Session, revision: number) {
    this.#session = session;
    this.#revision = revision;
  }

  /** Takes the revision of each transaction of the restore. Those in between belong to other clients. */
  onCommit(revision: number): void {
    const first = this.#revision + 1;
    this.#revision = revision;
    if (first === revision) return;
    this.#reading = this.#reading.then(() => this.#read(first, revision - 1));
    // `count` reports the error.
    this.#reading.catch(() => {});
  }

  /** Returns the number of keys that others have left changed, without locks and expiries. Throws if it is unknown. */
  async count(): Promise<number> {
    await this.#reading;
    const store = new GrpcStore(this.#session);
    const ownership = new Ownership(store);
    const stateOf = expiryChecker(store, ownership.leaseOf);
    let count = 0;
    for (const change of this.#changes.values()) {
      const [before, after] = [change.before, change.after].map((kv) => kv && recordOf(kv));
      const hasSameValue = before && after && equalBytes(before.value, after.value);
      if (hasSameValue && before.lease === after.lease) continue;
      if ((await ownership.claimOn(ALL_KEYS, before, after)) !== null) continue;
      if (after !== undefined || (await stateOf(before!)) !== "expired") count++;
    }
    return count;
  }

  async #read(first: number, last: number): Promise<void> {
    const { client, bounded } = this.#session;
    const unread: Change[] = [];
    const all = rangeOfPrefix(EMPTY_BYTES);
    const gap = await replayEvents(this.#session, all, first, last, ({ type, kv }) => {
      const name = latin1Text(kv!.key);
      const change = this.#changes.getOrInsertComputed(name, () => {
        const firstRevision = kv!.version === 1 ? 0 : kv!.mod_revision;
        const added = { key: copyBytes(kv!.key), firstRevision, after: undefined };
        if (firstRevision > 0) unread.push(added);
        return added;
      });
      this.#track(change.after, -1);
      // The record is a view of a whole response.
      change.after =
        type === 0 ? { ...kv!, key: change.key, value: copyBytes(kv!.value) } : undefined;
      this.#track(change.after, 1);
      if (change.after === undefined && change.firstRevision === 0) this.#changes.delete(name);
    });
    if (gap !== null) throw new Error("their revisions have been compacted");
    for (const change of unread) {
      const request = { key: change.key, revision: change.firstRevision - 1, with_expiry: true };
      [change.before] = (await client.kv.range(request, bounded)).kvs;
      this.#track(change.before, 1);
    }
  }

  #track(kv: KeyValue | undefined, sign: 1 | -1): void {
    if (kv === undefined) return;
    this.#trackedBytes += sign * (KEY_OVERHEAD_BYTES + kv.key.length + kv.value.length);
    if (this.#trackedBytes > TRACKED_BYTES_MAX) throw new Error("they changed too many keys");
  }
}
