/**
 * The object store of a run. It is slow and busy, loses answers, and returns half an object now and then. A request
 * can take effect late, twice or never, also after its sender has ended.
 */
import { type ObjectStore, ObjectStoreError } from "../../../src/io/index.ts";
import { FaultStore } from "../../../src/io/testing/fault-store.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { SimProcess } from "./sim-process.ts";
import type { SimWorld } from "./sim-world.ts";

export interface StoreQuality {
  readonly delayMsMean: number;
  /** Chances of a call. */
  readonly refused: number;
  readonly answerLost: number;
  readonly halved: number;
}

export const GOOD_STORE: StoreQuality = { delayMsMean: 3, refused: 0, answerLost: 0, halved: 0 };

/** What happens to one request, in addition to the faults of the store's quality. */
export interface RequestFate {
  /** Additional time until the request reaches the store. */
  readonly delayMs: number;
  /**
   * `dropped` never reaches the store, and `unanswered` takes effect without any response. `doubled` is executed twice in
   * a row, and gets the second response. `conflict` is a 409, and `denied` a 403.
   */
  readonly outcome:
    | "answered"
    | "rejected"
    | "dropped"
    | "unanswered"
    | "doubled"
    | "conflict"
    | "denied";
  /** Time after which a copy of the request takes effect, whatever the outcome. With Infinity, it waits for `arrive`. */
  readonly copyAfterMs?: number;
}

/** A copy of a request that has yet to reach the store. Nobody receives its response. */
export interface LateRequest {
  /** The operation and the name of its object. */
  readonly request: string;
  /** Executes it now. */
  arrive(): Promise<void>;
}

const NO_FAULT: RequestFate = { delayMs: 0, outcome: "answered" };

/** Time after which a client gives up on an answer. */
const TIMEOUT_MS = 2000;

export class SimStore {
  quality: StoreQuality;
  /** The objects themselves, without faults. */
  readonly inner = new FaultStore({ wallMs: () => 1_700_000_000_000 + this.#world.nowMs });
  /** Called when a request is sent. `request` is its operation and the name of its object. */
  fateOf: (process: SimProcess, request: string) => RequestFate = () => NO_FAULT;
  /** In the order in which they were sent. A request that is deleted from this set never arrives. */
  readonly lateRequests = new Set<LateRequest>();
  readonly #world: SimWorld;
  readonly #random: SeededRandom;

  constructor(world: SimWorld, quality: StoreQuality) {
    this.#world = world;
    this.#random = world.random("store");
    this.quality = quality;
  }

  /** Returns the store as one life of a process sees it. A call may take effect after that life ended. */
  portOf(process: SimProcess): ObjectStore {
    const { inner } = this;
    return {
      url: inner.url,
      create: (name, bytes) => {
        // The caller may reuse its buffer before a late request arrives.
        const sent = bytes.slice();
        return this.#call(process, `create ${name}`, () => inner.create(name, sent));
      },
      read: (name) =>
        this.#call(process, `read ${name}`, async () => {
          const bytes = await inner.read(name);
          const isHalved = this.#random.chance(this.quality.halved);
          return isHalved && bytes !== null ? bytes.slice(0, bytes.length >> 1) : bytes;
        }),
      readStart: (name, length) =>
        this.portOf(process)
          .read(name)
          .then((bytes) => bytes?.slice(0, length) ?? null),
      readVersion: (name, known) =>
        this.#call(process, `read ${name}`, async () => {
          const found = this.#versionOf(name);
          const isKnown = found?.version === known;
          return found && { ...found, bytes: isKnown ? null : inner.objects.get(name).slice() };
        }),
      replace: (name, bytes, version) => {
        const sent = bytes.slice();
        return this.#call(process, `replace ${name}`, async () => {
          if (this.#versionOf(name)?.version !== version && !inner.faults.ignoresConditions)
            return null;
          inner.objects.set(name, sent);
          return this.#versionOf(name);
        });
      },
      list: (prefix) => this.#call(process, `list ${prefix}`, () => inner.list(prefix)),
      remove: (name) => this.#call(process, `remove ${name}`, () => inner.remove(name)),
    };
  }

  /** As on S3, the version depends only on the content. */
  #versionOf(name: string) {
    const bytes = this.inner.objects.get(name);
    const dateMs = 1_700_000_000_000 + Math.floor(this.#world.nowMs / 1000) * 1000;
    return bytes === undefined ? null : { version: String(Bun.hash(bytes)), dateMs };
  }

  #call<Result>(process: SimProcess, what: string, run: () => Promise<Result>): Promise<Result> {
    const { life } = process;
    return new Promise((resolve, reject) => {
      const answer = (delayMs: number, give: () => void): void => {
        if (process.life === life) process.input(delayMs, give);
      };
      const fail = (delayMs: number, why: string): void => {
        this.#world.note(`store ${process.name} ${what}: ${why}`);
        answer(delayMs, () =>
          reject(new ObjectStoreError(`${what}: ${why}`, { isTransient: true })),
        );
      };
      const { delayMs, outcome, copyAfterMs } = this.fateOf(process, what);
      if (copyAfterMs !== undefined) this.#sendCopy(process, what, run, copyAfterMs);
      if (outcome === "dropped") return;
      this.#world.after(this.#delayMs() + delayMs, () => {
        if (this.#random.chance(this.quality.refused) || outcome === "rejected") {
          fail(this.#delayMs(), "503 SlowDown");
          return;
        }
        if (outcome === "conflict" && what.startsWith("replace"))
          return answer(this.#delayMs(), () => resolve(null as Result));
        if (outcome === "denied")
          return answer(this.#delayMs(), () =>
            reject(new ObjectStoreError(`${what}: 403`, { status: 403 })),
          );
        const isLost = this.#random.chance(this.quality.answerLost);
        void (outcome === "doubled" ? run().then(run) : run()).then((result) => {
          if (outcome === "unanswered") return;
          if (isLost) fail(TIMEOUT_MS, "no answer in time");
          else answer(this.#delayMs(), () => resolve(result));
        });
      });
    });
  }

  #sendCopy({ name }: SimProcess, request: string, run: () => unknown, delayMs: number): void {
    const arrive = async (): Promise<void> => {
      if (!this.lateRequests.delete(late)) return;
      this.#world.note(`store executes a late request of ${name}: ${request}`);
      await run();
    };
    const late = { request, arrive };
    this.lateRequests.add(late);
    if (delayMs !== Infinity) this.#world.after(delayMs, arrive);
  }

  #delayMs(): number {
    return -this.quality.delayMsMean * Math.log(1 - this.#random.next());
  }
}
