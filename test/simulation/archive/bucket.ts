/** The object store of a run, with the faults that last for a while or are aimed at one request. */
import { ArchiveFiles, type ObjectTools } from "../../../src/archive/index.ts";
import { TEST_TOOLS } from "../../../src/archive/testing/archived-log.ts";
import { type ObjectStore, RetryingStore } from "../../../src/io/index.ts";
import { FaultStore } from "../../../src/io/testing/fault-store.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { SimProcess } from "../world/sim-process.ts";
import { GOOD_STORE, type LateRequest, type RequestFate, SimStore } from "../world/sim-store.ts";
import { MINUTE_MS, type Stage, scaled } from "./stage.ts";

/**
 * `rejecting` and `silent` are outages. `stalled` delivers every request when the fault ends, `deaf`
 * executes requests without responding, and `flaky` does any of this to some requests.
 */
export const LINK_FAULTS = ["rejecting", "silent", "stalled", "deaf", "flaky"] as const;
export type LinkFault = (typeof LINK_FAULTS)[number];

interface ActiveFault {
  readonly kind: LinkFault;
  /** Null for all processes. */
  readonly process: SimProcess | null;
  readonly untilMs: number;
}

/** Sees each request before it is sent. It is removed once it returns a fate. */
export type Trap = (process: SimProcess, request: string) => RequestFate | null;

const LATE_MS_MAX = 5 * MINUTE_MS;
/** What the sender of a stray request sees. */
const STRAY_OUTCOMES = [
  "answered",
  "answered",
  "answered",
  "doubled",
  "rejected",
  "dropped",
  "unanswered",
] as const;
/** A read changes nothing when it arrives late, so it strays less often. */
const STRAY_READS_SHARE = 0.1;
/** Objects that a restore reads, as opposed to those that coordinate the writers. */
const HISTORY = /^timelines\/|\/(?:log|merged|base|part)\//;
const NO_COMPRESSION = {
  compress: async (bytes: Uint8Array) => bytes,
  decompress: async (bytes: Uint8Array) => bytes.slice(),
};

export class Bucket {
  /** The archive without faults, for checks and for the operator's commands. */
  readonly files: ArchiveFiles;
  readonly traps = new Set<Trap>();
  /** Like a trap, but neither a fate nor `heal` removes it. */
  script: Trap = () => null;
  /** Chance that a write or a removal takes effect late, twice or never. `heal` does not change it. */
  strayChance = 0;
  /** Time at which the last delayed request arrives. */
  lastArrivalMs = 0;
  /** Called with each new object, and with the process that last tried to create it. */
  onCreate: (name: string, bytes: Uint8Array, sender: SimProcess | undefined) => void = () => {};
  readonly #stage: Stage;
  readonly #store: SimStore;
  readonly #tools: ObjectTools;
  readonly #random: SeededRandom;
  readonly #latencyMs: number;
  readonly #removed = new Map<string, Uint8Array>();
  readonly #senders = new Map<string, SimProcess>();
  #faults: ActiveFault[] = [];

  constructor(stage: Stage, latencyMs: number) {
    const { world } = stage;
    this.#stage = stage;
    this.#latencyMs = latencyMs;
    this.#random = world.random("bucket");
    this.#store = new SimStore(world, GOOD_STORE);
    this.#store.fateOf = (process, request) => this.#fateOf(process, request);
    this.#tools = { ...TEST_TOOLS, compression: NO_COMPRESSION, random: world.random("salt") };
    const { inner } = this.#store;
    this.files = new ArchiveFiles(inner, this.#tools, new SimProcess(world, "operator"));
    const [create, remove] = [inner.create.bind(inner), inner.remove.bind(inner)];
    inner.create = (name, bytes) => {
      world.note(`store ${inner.objects.has(name) ? "already has" : "creates"} ${name}`);
      if (!inner.objects.has(name)) this.onCreate(name, bytes, this.#senders.get(`create ${name}`));
      return create(name, bytes);
    };
    inner.remove = (name) => {
      const bytes = inner.objects.get(name);
      if (bytes !== undefined) world.note(`store removes ${name}`);
      if (bytes !== undefined && !this.#removed.has(name)) this.#removed.set(name, bytes);
      return remove(name);
    };
  }

  /** Returns the archive as a process sees it. */
  filesOf(process: SimProcess): ArchiveFiles {
    const store: ObjectStore = new RetryingStore(
      this.#store.portOf(process),
      process,
      process.random(),
    );
    return new ArchiveFiles(store, { ...this.#tools }, process);
  }

  /** Returns the archive as it would be if no member had removed any history. Null if none did. */
  unpruned(): ArchiveFiles | null {
    if (this.#removed.size === 0) return null;
    const store = new FaultStore();
    for (const [name, bytes] of this.#store.inner.objects) store.objects.set(name, bytes);
    for (const [name, timeMs] of this.#store.inner.modifiedMs) store.modifiedMs.set(name, timeMs);
    for (const [name, bytes] of this.#removed) {
      if (HISTORY.test(name)) store.objects.set(name, bytes);
    }
    return new ArchiveFiles(store, this.#tools, this.files.clock);
  }

  /** Deletes every object that is not spared, as a lifecycle rule or a careless person does. */
  empty(isSpared: (name: string) => boolean = () => false): void {
    const { objects } = this.#store.inner;
    for (const name of [...objects.keys()]) if (!isSpared(name)) objects.delete(name);
    this.#removed.clear();
  }

  /** Copies the objects, and returns a function that puts the copy back in place of all that exist then. */
  copy(): () => void {
    const { objects, modifiedMs } = this.#store.inner;
    const [copied, times] = [new Map(objects), new Map(modifiedMs)];
    return () => {
      this.empty();
      for (const [name, bytes] of copied) objects.set(name, bytes);
      for (const [name, timeMs] of times) modifiedMs.set(name, timeMs);
    };
  }

  disturb(kind: LinkFault, durationMs: number, process: SimProcess | null): void {
    const stage = this.#stage;
    stage.announce(`store ${kind}`, `for ${process?.name ?? "all"}, ${Math.round(durationMs)} ms`);
    stage.trouble(durationMs);
    this.#faults.push({ kind, process, untilMs: stage.nowMs + durationMs });
  }

  /** The copies of requests that are still on their way. */
  get lateRequests(): Set<LateRequest> {
    return this.#store.lateRequests;
  }

  /** Returns the fate of a request that takes effect seconds or minutes from now. */
  late(): RequestFate {
    return { delayMs: this.#drawLateMs(2000), outcome: "answered" };
  }

  heal(): void {
    this.#faults = [];
    this.traps.clear();
  }

  /** Any outcome may be followed by a copy, because neither a response nor an error shows that a request has ended. */
  #stray(request: string): RequestFate {
    const outcome = this.#random.pick(STRAY_OUTCOMES);
    const hasCopy = outcome === "answered" || this.#random.chance(0.7);
    this.#stage.count(`stray ${request.split(" ")[0]}`);
    this.#stage.world.note(`stray request, ${outcome}: ${request}`);
    if (outcome !== "answered") this.#stage.trouble(2000);
    const copyAfterMs = hasCopy ? this.#drawLateMs(100) : undefined;
    return { delayMs: this.#latencyMs, outcome, copyAfterMs };
  }

  #drawLateMs(minMs: number): number {
    const delayMs = scaled(this.#random, minMs, LATE_MS_MAX);
    this.#stage.count("late request");
    this.#stage.trouble(100, this.#stage.nowMs + delayMs);
    this.lastArrivalMs = Math.max(this.lastArrivalMs, this.#stage.nowMs + delayMs);
    return delayMs;
  }

  #fateOf(process: SimProcess, request: string): RequestFate {
    // A process that has ended sends nothing, even if some of its promises are still settling.
    if (process.life > 0) return { delayMs: 0, outcome: "dropped" };
    this.#senders.set(request, process);
    const scripted = this.script(process, request);
    if (scripted !== null) return scripted;
    for (const trap of this.traps) {
      const fate = trap(process, request);
      if (fate === null) continue;
      this.traps.delete(trap);
      this.#stage.world.note(`${process.name} ${request}: ${JSON.stringify(fate)}`);
      return fate;
    }
    const { nowMs } = this.#stage;
    const delayMs = this.#latencyMs;
    const fault = this.#faults.findLast(
      (each) => each.untilMs > nowMs && (each.process ?? process) === process,
    );
    switch (fault?.kind) {
      case undefined: {
        const chance = this.strayChance * (/^(?:read|list) /.test(request) ? STRAY_READS_SHARE : 1);
        const strays = chance > 0 && this.#random.chance(chance);
        return strays ? this.#stray(request) : { delayMs, outcome: "answered" };
      }
      case "rejecting":
        return { delayMs, outcome: "rejected" };
      case "silent":
        return { delayMs, outcome: "dropped" };
      case "deaf":
        return { delayMs, outcome: "unanswered" };
      case "stalled":
        this.lastArrivalMs = Math.max(this.lastArrivalMs, fault.untilMs);
        return { delayMs: fault.untilMs - nowMs, outcome: "answered" };
      case "flaky":
        if (this.#random.chance(0.7)) return { delayMs, outcome: "answered" };
        if (this.#random.chance(0.4))
          return { delayMs, outcome: "dropped", copyAfterMs: this.#drawLateMs(2000) };
        return { delayMs, outcome: this.#random.pick(["rejected", "unanswered"] as const) };
    }
  }
}
