/**
 * One run with a fixed number of nodes whose objects exist already. Writes, reads, lists and
 * compactions follow their schedules while the watchers receive the events.
 */
import { EtcdError } from "../../../api/index.ts";
import { type Clock, every, pause } from "../../../io/index.ts";
import type { Connect } from "../load/connection-set.ts";
import { LoadRun } from "../load/load-run.ts";
import { LatencyRecorder } from "../report/latency-recorder.ts";
import { namespaceRange, resourceRange } from "./keys.ts";
import { Lister, type ListMethod, type ListPlan } from "./lister.ts";
import {
  API_SERVERS,
  countNamespaces,
  KEY_LISTS_PER_SECOND,
  PAGE_KEYS,
  Resource,
  ratesPerSecond,
  SteadySchedule,
  type Workload,
} from "./model.ts";
import type { Population } from "./population.ts";
import { RevisionReads } from "./revision-reads.ts";
import type { RunResult } from "./run-result.ts";
import type { Store } from "./store.ts";
import type { Values } from "./values.ts";
import { Watchers } from "./watchers.ts";
import { WriteSource } from "./write-source.ts";

export interface RunDeps {
  readonly connect: Connect;
  readonly clock: Clock;
  readonly store: Store;
  readonly values: Values;
}

export interface RunPlan {
  readonly workload: Workload;
  readonly connections: number;
  readonly durationMs: number;
  readonly seed: number;
  readonly listMethod: ListMethod;
  /** Ends the run as soon as it can no longer succeed. */
  readonly failsFast: boolean;
}

/** Maximum number of writes in flight. Further writes wait in the schedule, which needs no memory. */
export const WRITES_IN_FLIGHT_MAX = 1024;
const READS_IN_FLIGHT_MAX = 256 * API_SERVERS;
/** Time after the end of the schedule in which delayed requests may still be sent. */
const GRACE_MS = 10_000;
/** Maximum wait for the watchers to be created, or for their next event at the end of a run. */
const WATCH_TIMEOUT_MS = 30_000;
const TICK_MS = 10;

export class SteadyRun {
  readonly #deps: RunDeps;
  readonly #plan: RunPlan;
  readonly #population: Population;
  readonly #source: WriteSource;
  readonly #writes: LoadRun;
  readonly #watchers: Watchers;
  readonly #revisionReads: RevisionReads;
  readonly #reads: LoadRun;
  readonly #lister: Lister;
  readonly #keyLister: Lister;
  readonly #totalWrites: number;
  readonly #timerDelays = new LatencyRecorder();
  readonly #stopped = new AbortController();
  #isInterrupted = false;
  #compactions = 0;
  #lastTickMs = 0;

  constructor(deps: RunDeps, plan: RunPlan, population: Population) {
    const { connect, clock, values } = deps;
    const { workload, durationMs } = plan;
    const nodes = population[Resource.leases].count;
    const rates = ratesPerSecond(workload, nodes);
    const countAt = (ratePerSecond: number) =>
      Math.max(1, Math.round((ratePerSecond * durationMs) / 1000));
    this.#deps = deps;
    this.#plan = plan;
    this.#population = population;
    this.#totalWrites = countAt(rates.leaseWrites + rates.podWrites);
    const schedule = new SteadySchedule(workload, nodes, plan.seed);
    this.#source = new WriteSource(schedule, population, values);
    const load = {
      clients: WRITES_IN_FLIGHT_MAX,
      connections: plan.connections,
      total: this.#totalWrites,
      durationMs: durationMs + GRACE_MS,
      ratePerSecond: rates.leaseWrites + rates.podWrites,
      avoidsPolling: true,
      rotatesClients: true,
    };
    this.#writes = new LoadRun(connect, load, this.#source, clock);
    this.#watchers = new Watchers(connect, population);
    this.#revisionReads = new RevisionReads(this.#watchers, clock);
    this.#watchers.onPodResponse = (server) => this.#revisionReads.update(server);
    const reads = {
      ...load,
      clients: READS_IN_FLIGHT_MAX,
      connections: API_SERVERS,
      total: countAt(rates.reads),
      ratePerSecond: rates.reads,
    };
    this.#reads = new LoadRun(connect, reads, this.#revisionReads, clock);
    const namespaces = countNamespaces(population[Resource.pods].count);
    const lists: ListPlan = {
      method: plan.listMethod,
      requestOf: (index) => ({ ...namespaceRange(index % namespaces), limit: PAGE_KEYS }),
      total: countAt(rates.lists),
      ratePerSecond: rates.lists,
      deadlineMs: durationMs + GRACE_MS,
    };
    this.#lister = new Lister(connect, lists, clock, this.#writes.errors);
    const keyLists: ListPlan = {
      method: "Range",
      requestOf: (index) => ({
        ...resourceRange(index % 2 === 0 ? Resource.pods : Resource.leases),
        keys_only: true,
      }),
      total: countAt(KEY_LISTS_PER_SECOND),
      ratePerSecond: KEY_LISTS_PER_SECOND,
      deadlineMs: lists.deadlineMs,
    };
    this.#keyLister = new Lister(connect, keyLists, clock, this.#writes.errors);
  }

  /** True if a write failed, after which the revision of its object is unknown. */
  get hasFailedWrites(): boolean {
    return this.#writes.issued > this.#writes.latencies.count;
  }

  progress(): number {
    return this.#writes.progress();
  }

  /** Stops the load. The run ends when the requests in flight have their responses. */
  stop(): void {
    this.#isInterrupted = true;
    this.#stopLoad();
  }

  async run(): Promise<RunResult> {
    const watchers = this.#watchers;
    try {
      const revision = await this.#deps.store.mark(0);
      await watchers.open(revision);
      await this.#lister.open();
      await this.#keyLister.open();
      await this.#waitForWatchers(() => watchers.areCreated);
      if (watchers.error !== null) throw new Error(watchers.error);
      if (!watchers.areCreated && !this.#isInterrupted) {
        throw new Error(`the watches were not created within ${WATCH_TIMEOUT_MS / 1000} s`);
      }
      return await this.#measure(revision);
    } finally {
      this.#stopLoad();
      watchers.close();
      this.#lister.close();
      this.#keyLister.close();
    }
  }

  async #measure(revision: number): Promise<RunResult> {
    const { clock } = this.#deps;
    const { signal } = this.#stopped;
    const { written } = this.#source;
    const watchers = this.#watchers;
    // If connecting fails, `run` below reports the error and closes the other connections.
    await Promise.all([this.#writes.connect(), this.#reads.connect()]).catch(() =>
      this.#stopLoad(),
    );
    const beganMs = clock.monotonicMs();
    const cpuBefore = process.cpuUsage();
    this.#lastTickMs = beganMs;
    const ticker = every(clock, TICK_MS, () => this.#tick());
    const parts = [
      this.#writes.run(),
      this.#reads.run(),
      this.#lister.run(revision, signal),
      this.#keyLister.run(revision, signal),
      this.#compactPeriodically(revision, beganMs),
      pause(clock, this.#plan.durationMs, signal),
    ] as const;
    // After an error, the writes in flight must end before the cleanup deletes their keys.
    await Promise.allSettled(parts.map((part) => part.catch(() => this.#stopLoad())));
    ticker.cancel();
    const [{ unsent, errors }, reads] = await Promise.all(parts);
    const elapsedMs = clock.monotonicMs() - beganMs;
    const cpu = process.cpuUsage(cpuBefore);
    const endedEarly = signal.aborted;
    await this.#waitForWatchers(() => {
      this.#revisionReads.updateAll();
      return watchers.haveReached(written) && this.#revisionReads.waitingCount === 0;
    });
    for (const { text, count } of reads.errors.rows()) errors.add(`read: ${text}`, count);
    const unfinished = reads.unsent + this.#revisionReads.waitingCount;
    if (unfinished > 0 && !this.#isInterrupted) {
      errors.add("read: never sent, or the watch never reached its revision", unfinished);
    }
    if (watchers.error !== null) errors.add(watchers.error);
    return {
      nodes: this.#population[Resource.leases].count,
      pods: this.#population[Resource.pods].count,
      elapsedMs,
      endedEarly,
      isInterrupted: this.#isInterrupted,
      writes: this.#writes.latencies,
      leaseWrites: written[Resource.leases].count,
      podWrites: written[Resource.pods].count,
      valueBytes: this.#source.valueBytes,
      unsent,
      events: watchers.latencies,
      delivery: watchers.verify(written, !this.hasFailedWrites),
      reads: this.#revisionReads.latencies,
      progressRequests: this.#revisionReads.progressRequests,
      lists: this.#lister.latencies,
      listPages: this.#lister.pageCount,
      listMethod: this.#plan.listMethod,
      keyLists: this.#keyLister.latencies,
      compactions: this.#compactions,
      errors,
      generatorDelayMs: this.#timerDelays.percentileMs(99),
      generatorCores: (cpu.user + cpu.system) / 1000 / Math.max(elapsedMs, 1),
    };
  }

  /**
   * Like an API server, compacts to the revision that was current one interval earlier. The interval
   * is much shorter than in Kubernetes, so the revisions of lists in progress are kept.
   */
  async #compactPeriodically(firstRevision: number, beganMs: number): Promise<void> {
    const { clock, store } = this.#deps;
    const { signal } = this.#stopped;
    const { durationMs, workload } = this.#plan;
    const intervalMs = workload.compactIntervalMs;
    let previous = firstRevision;
    // Starting in the middle of an interval leaves time to observe the last compaction's effect.
    for (let dueMs = intervalMs / 2; dueMs < durationMs; dueMs += intervalMs) {
      await pause(clock, Math.max(0, beganMs + dueMs - clock.monotonicMs()), signal);
      if (signal.aborted) return;
      if (clock.monotonicMs() > beganMs + durationMs + GRACE_MS) {
        this.#writes.errors.add("compaction: never sent, because earlier ones were too slow");
        return;
      }
      try {
        const current = await store.mark(previous);
        await store.compact(this.#lister.advanceRevision(current));
        previous = current;
        this.#compactions++;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        this.#writes.errors.add(`compaction: ${error.message}`);
      }
    }
  }

  /** Measures how late the generator's timers fire, repeats progress requests, and ends a run that has failed. */
  #tick(): void {
    this.#revisionReads.updateAll();
    const now = this.#deps.clock.monotonicMs();
    // A long pause also counts for each tick that it suppressed.
    let delayMs = now - this.#lastTickMs - TICK_MS;
    do {
      this.#timerDelays.record(delayMs);
      delayMs -= TICK_MS;
    } while (delayMs > 0);
    this.#lastTickMs = now;
    const slowMax = this.#totalWrites / 100;
    const hasFailed =
      this.#writes.errors.total > 0 ||
      this.#source.slowCount > slowMax ||
      this.#watchers.slowCount > slowMax * API_SERVERS;
    // Without one of its watches, the rest of a run would measure a lighter load.
    if (this.#watchers.error !== null || (hasFailed && this.#plan.failsFast)) this.#stopLoad();
  }

  #stopLoad(): void {
    this.#stopped.abort();
    this.#writes.stop();
    this.#reads.stop();
  }

  /** Waits for a condition, as long as the watchers make progress. */
  async #waitForWatchers(isDone: () => boolean): Promise<void> {
    const { clock } = this.#deps;
    const { latencies } = this.#watchers;
    let count = -1;
    let deadlineMs = 0;
    while (!isDone() && !this.#isInterrupted && this.#watchers.error === null) {
      if (latencies.count > count) deadlineMs = clock.monotonicMs() + WATCH_TIMEOUT_MS;
      else if (clock.monotonicMs() > deadlineMs) return;
      count = latencies.count;
      await pause(clock, TICK_MS);
    }
  }
}
