/**
 * A model of a cluster in simulated time, which serves reads and watches. It keeps the whole state of each revision, so
 * that a test can compare with it. Its watches run on members that lag, stall and get lost.
 */
import {
  EtcdError,
  errCompacted,
  errContextCanceled,
  errContextDeadlineExceeded,
  errFutureRev,
  errPermissionDenied,
  GrpcCode,
  RangeRequestSortTarget,
} from "../../api/index.ts";
import { EMPTY_BYTES, latin1Bytes, latin1Text } from "../../base/bytes.ts";
import { pause } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";

const errLost = new EtcdError(GrpcCode.Unavailable, "the member is lost");

function isIn({ key, range_end }, name) {
  const start = latin1Text(key);
  return range_end?.length ? name >= start && name < latin1Text(range_end) : name === start;
}

export class ModelCluster {
  clock = new SimClock();
  /** The keys and the events of each revision. */
  revisions = [null, { keys: new Map(), events: [] }];
  compacted = 0;
  clusterId = 1n;
  isDown = false;
  isDenied = false;
  /** Maximum time that a message takes. */
  delayMsMax = 2;
  readonly watches = new Set();
  /** The requests of all reads. */
  readonly reads = [];
  readonly #random;

  constructor(random) {
    this.#random = random;
  }

  get revision() {
    return this.revisions.length - 1;
  }

  /** Commits the entries of an object as one revision. Null deletes a key. */
  write(changes) {
    const keys = new Map(this.revisions.at(-1).keys);
    const mod_revision = this.revision + 1;
    const events = [];
    for (const [name, text] of Object.entries(changes)) {
      const create_revision = keys.get(name)?.create_revision ?? mod_revision;
      const [key, value] = [name, text ?? ""].map(latin1Bytes);
      const version = (keys.get(name)?.version ?? 0) + 1;
      const kv = { key, value, mod_revision, create_revision, version, lease: 0n };
      if (text !== null) keys.set(name, kv);
      else if (!keys.delete(name)) continue;
      events.push({ type: text === null ? 1 : 0, kv });
    }
    if (events.length > 0) this.revisions.push({ keys, events });
    for (const watch of this.watches) this.#deliver(watch);
  }

  compact(revision = this.revision) {
    this.compacted = Math.max(this.compacted, revision);
  }

  /** Brings back the keys of a revision as `cairn ctl restore` does, in a new revision that is compacted. */
  restoreLive({ keys }) {
    this.revisions.push({ keys, events: [] });
    this.compact();
    for (const watch of this.watches) {
      this.#send(watch, { canceled: true, compact_revision: this.revision });
      watch.isStalled = true;
    }
  }

  /** Goes back to a revision without raising it. */
  restoreOffline(revision) {
    this.loseMembers();
    this.revisions = this.revisions.slice(0, revision + 1);
    this.compacted = Math.min(this.compacted, revision);
  }

  /** Ends the watches, or only those on one of the three members. */
  loseMembers(member?) {
    for (const watch of this.watches) {
      if (member === undefined || watch.member === member) watch.end(errLost);
    }
  }

  /** Makes the watches fall silent without ending them. */
  stallWatches() {
    for (const watch of this.watches) watch.isStalled = true;
  }

  async unary(_path, request, { signal, timeoutMs = Number.POSITIVE_INFINITY }) {
    const endMs = this.clock.monotonicMs() + timeoutMs;
    const wait = async (delayMs) => {
      await pause(this.clock, Math.min(delayMs, endMs - this.clock.monotonicMs()), signal);
      if (signal?.aborted) throw errContextCanceled;
      if (this.clock.monotonicMs() >= endMs) throw errContextDeadlineExceeded;
    };
    await wait(this.#delayMs());
    while (this.isDown) await wait(500);
    const response = this.#range(request);
    const header = this.#header(this.revision);
    await wait(this.#delayMs());
    return { header, ...response };
  }

  async stream(_path, listener, { signal }) {
    if (this.isDown) throw errLost;
    const cancel = () => watch.end(errContextCanceled);
    const watch = {
      listener,
      member: this.#random.below(3),
      queue: Promise.resolve(),
      end: (error) => {
        signal.removeEventListener("abort", cancel);
        if (this.watches.delete(watch)) listener.onClose(error);
      },
    };
    signal.addEventListener("abort", cancel);
    const send = ({ create_request: range }) => {
      this.watches.add(Object.assign(watch, { range, next: range.start_revision }));
      if (signal.aborted) return cancel();
      const cancel_reason = errPermissionDenied.message;
      this.#send(watch, { created: true, canceled: this.isDenied, cancel_reason });
      this.#deliver(watch);
    };
    return { send, cancel, pause() {}, resume() {} };
  }

  close() {}

  /** Lets time pass, and runs the promises after each timer. */
  async rest(ms) {
    await this.complete(pause(this.clock, ms));
  }

  async complete(promise) {
    promise.catch(() => {});
    const endMs = this.clock.monotonicMs() + 3_600_000;
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      if (Bun.peek.status(promise) !== "pending") return promise;
      if (!this.clock.runNext(endMs)) throw new Error("the promise does not settle");
    }
  }

  #range(request) {
    this.reads.push(request);
    const revision = request.revision || this.revision;
    if (this.isDenied) throw errPermissionDenied;
    if (revision > this.revision) throw errFutureRev;
    if (revision < this.compacted) throw errCompacted;
    const all = [...this.revisions[revision].keys]
      .filter(([name]) => isIn(request, name))
      .sort(([a], [b]) => (a < b ? -1 : 1));
    const found = all
      .map(([, kv]) => (request.keys_only ? { ...kv, value: EMPTY_BYTES } : kv))
      .filter((kv) => !request.count_only && kv.mod_revision >= (request.min_mod_revision ?? 0));
    if (request.sort_target === RangeRequestSortTarget.MOD)
      found.sort((a, b) => b.mod_revision - a.mod_revision);
    // Short pages let writes and compactions fall between them.
    const kvs = found.slice(0, Math.min(request.limit, 5));
    return { kvs, count: all.length, more: found.length > kvs.length };
  }

  /** Sends some revisions in each response, and sometimes a progress notification for those without events. */
  #deliver(watch) {
    watch.queue = watch.queue.then(async () => {
      await pause(this.clock, this.#delayMs());
      while (this.watches.has(watch) && !watch.isStalled && watch.next <= this.revision) {
        if (watch.next < this.compacted) {
          return this.#emit(watch, { canceled: true, compact_revision: this.compacted });
        }
        const part = this.revisions.slice(watch.next, watch.next + 1 + this.#random.below(3));
        watch.next += part.length;
        const events = part
          .flatMap((each) => each.events)
          .filter(({ kv }) => isIn(watch.range, latin1Text(kv.key)));
        if (events.length > 0) this.#emit(watch, { events });
        else if (this.#random.chance(0.2)) this.#emit(watch, {}, watch.next - 1);
      }
    });
  }

  #send(watch, fields) {
    const { isStalled } = watch;
    watch.queue = watch.queue.then(async () => {
      await pause(this.clock, this.#delayMs());
      if (this.watches.has(watch) && !isStalled) this.#emit(watch, fields);
    });
  }

  #emit({ listener }, fields, revision = this.revision) {
    listener.onMessage({ header: this.#header(revision), events: [], ...fields });
  }

  #header(revision) {
    return { revision, cluster_id: this.clusterId };
  }

  #delayMs() {
    return this.#random.next() * this.delayMsMax;
  }
}
