/**
 * The whole benchmark: checks the store, creates the objects, measures one number of nodes or
 * searches for the largest, and removes the objects again, also after an error or an interrupt.
 */
import { EtcdError } from "../../../api/index.ts";
import { byteSizeText } from "../../../base/byte-size.ts";
import { LoadRun } from "../load/load-run.ts";
import { badFlag } from "../number-flags.ts";
import type { ProgressState } from "../report/progress-bar.ts";
import type { ListMethod } from "./lister.ts";
import { estimateBytesPerNode, hashPair, Resource, type Workload } from "./model.ts";
import { FillSchedule, ObjectTable, type Population } from "./population.ts";
import { findShortfall, type RunResult } from "./run-result.ts";
import { NodeSearch } from "./search.ts";
import { type RunDeps, SteadyRun } from "./steady-run.ts";
import { WriteSource } from "./write-source.ts";

export interface BenchmarkPlan {
  readonly workload: Workload;
  /** The number of nodes to measure, or to start the search with. */
  readonly nodes: number;
  readonly isSearch: boolean;
  readonly connections: number;
  readonly durationMs: number;
  /** The members' database quota; 0 uses the one they report. */
  readonly quotaBytes: number;
}

export interface BenchmarkResult {
  readonly runs: readonly RunResult[];
  /** Null if only one number of nodes was measured. */
  readonly search: NodeSearch | null;
  readonly isInterrupted: boolean;
  /** The errors that ended the benchmark or prevented its cleanup. */
  readonly errors: readonly string[];
}

/** Bounds the generator's memory, which is 21 bytes for each object. */
export const PODS_MAX = 10_000_000;
const FILL_CLIENTS = 64;
const WARM_UP_SHARE = 0.1;
const WARM_UP_MAX_MS = 3000;

interface Phase {
  progress(): number;
  stop(): void;
}

export class Benchmark {
  readonly #deps: RunDeps;
  readonly #plan: BenchmarkPlan;
  readonly #runs: RunResult[] = [];
  readonly #interrupted = new AbortController();
  #population: Population = [new ObjectTable(0), new ObjectTable(0)];
  /** False after a failed write, which may or may not have been applied. */
  #isPopulationKnown = true;
  #phase: Phase | null = null;
  #phaseBeganMs = 0;
  #note = "";
  #schedules = 0;
  #listMethod: ListMethod = "Range";

  constructor(deps: RunDeps, plan: BenchmarkPlan) {
    this.#deps = deps;
    this.#plan = plan;
    this.#begin("checking the store");
  }

  stop(): void {
    this.#interrupted.abort();
    this.#phase?.stop();
  }

  progress(): ProgressState {
    return {
      fraction: this.#phase?.progress() ?? 0,
      elapsedMs: this.#deps.clock.monotonicMs() - this.#phaseBeganMs,
      note: this.#note,
    };
  }

  async run(): Promise<BenchmarkResult> {
    const { nodes, isSearch } = this.#plan;
    const search = isSearch ? new NodeSearch(nodes, await this.#checkQuota(1)) : null;
    if (search === null) await this.#checkQuota(nodes);
    await this.#deps.store.claim().catch((error: unknown) => badFlag(describe(error)));
    const errors: string[] = [];
    try {
      this.#listMethod = await this.#deps.store.findListMethod();
      if (search === null) await this.#measure(nodes);
      else await this.#search(search);
    } catch (error) {
      errors.push(describe(error));
    } finally {
      await this.#cleanUp(errors);
    }
    return { runs: this.#runs, search, isInterrupted: this.#isInterrupted(), errors };
  }

  /**
   * Returns the largest number of nodes that fit in the store, and fails if it is below `needed`.
   * Exceeding the quota would raise an alarm that blocks all writes to the cluster.
   */
  async #checkQuota(needed: number): Promise<number> {
    const { workload, quotaBytes } = this.#plan;
    const freeBytes = await this.#deps.store.measureFreeBytes(quotaBytes);
    const nodeBytes = estimateBytesPerNode(workload);
    if (needed * nodeBytes > freeBytes) {
      badFlag(
        `the workload needs about ${byteSizeText(needed * nodeBytes)}, but only ` +
          `${byteSizeText(freeBytes)} of the database quota are free. Raise the members' ` +
          "--quota-backend-bytes. If the members run etcd before 3.6, also pass that flag to this command",
      );
    }
    return Math.floor(Math.min(freeBytes / nodeBytes, PODS_MAX / workload.podsPerNode));
  }

  async #search(search: NodeSearch): Promise<void> {
    while (search.next !== null) {
      const result = await this.#measure(search.next);
      if (result === null || result.isInterrupted) return;
      search.record(findShortfall(result) === null);
    }
  }

  /** Returns null if the benchmark was interrupted before the measurement began. */
  async #measure(nodes: number): Promise<RunResult | null> {
    const { durationMs, isSearch } = this.#plan;
    await this.#populate(nodes);
    if (this.#isInterrupted()) return null;
    // The warm-up also waits for followers that are still applying the new objects.
    const warmUpMs = Math.min(durationMs * WARM_UP_SHARE, WARM_UP_MAX_MS);
    verifyDelivery(await this.#runSteady(`${nodes} nodes: warming up`, warmUpMs, false));
    if (!this.#isPopulationKnown) await this.#populate(nodes);
    if (this.#isInterrupted()) return null;
    const result = await this.#runSteady(`${nodes} nodes: measuring`, durationMs, isSearch);
    this.#runs.push(result);
    verifyDelivery(result);
    return result;
  }

  async #runSteady(note: string, durationMs: number, failsFast: boolean): Promise<RunResult> {
    const { workload, connections } = this.#plan;
    const seed = hashPair(workload.seed, this.#schedules++);
    const plan = {
      workload,
      connections,
      durationMs,
      seed,
      failsFast,
      listMethod: this.#listMethod,
    };
    const run = new SteadyRun(this.#deps, plan, this.#population);
    this.#begin(note, run);
    const result = await run.run();
    if (run.hasFailedWrites) this.#isPopulationKnown = false;
    return result;
  }

  /** Leaves the store with exactly the objects of this many nodes, and without history. */
  async #populate(nodes: number): Promise<void> {
    const { connect, clock, store, values } = this.#deps;
    this.#begin(`${nodes} nodes: compacting`);
    if (!this.#isPopulationKnown) await this.#resize(0);
    this.#isPopulationKnown = true;
    await this.#resize(nodes);
    await store.compact(await store.mark(0), this.#interrupted.signal);
    const schedule = new FillSchedule(this.#population);
    if (schedule.total === 0) return;
    const load = {
      clients: Math.max(FILL_CLIENTS, this.#plan.connections),
      connections: this.#plan.connections,
      total: schedule.total,
      durationMs: Number.POSITIVE_INFINITY,
      ratePerSecond: 0,
    };
    const source = new WriteSource(schedule, this.#population, values);
    const fill = new LoadRun(connect, load, source, clock);
    source.onFailure = () => fill.stop();
    this.#begin(`${nodes} nodes: creating objects`, fill);
    const [error] = (await fill.run()).errors.rows();
    if (error !== undefined) {
      throw new Error(`cannot create the objects of ${nodes} nodes: ${error.text}`);
    }
  }

  /** Changes the size of the tables, and deletes the objects that are no longer in them. */
  async #resize(nodes: number): Promise<void> {
    const { store } = this.#deps;
    const [leases, pods] = this.#population;
    const podCount = nodes * this.#plan.workload.podsPerNode;
    await store.deleteObjects(Resource.leases, nodes, leases.count);
    await store.deleteObjects(Resource.pods, podCount, pods.count);
    this.#population = [new ObjectTable(nodes, leases), new ObjectTable(podCount, pods)];
  }

  async #cleanUp(errors: string[]): Promise<void> {
    const { store } = this.#deps;
    this.#begin("deleting the keys");
    let revision: number;
    try {
      await this.#resize(0);
      revision = await store.release();
    } catch (error) {
      errors.push(`cannot delete the keys: ${describe(error)}. Run: ${store.cleanupCommand()}`);
      return;
    }
    try {
      await store.compact(revision);
    } catch (error) {
      if (!errors.includes(describe(error))) {
        errors.push(`cannot compact the deleted keys: ${describe(error)}`);
      }
    }
  }

  #begin(note: string, phase: Phase | null = null): void {
    this.#note = note;
    this.#phase = phase;
    this.#phaseBeganMs = this.#deps.clock.monotonicMs();
    if (this.#isInterrupted()) phase?.stop();
  }

  #isInterrupted(): boolean {
    return this.#interrupted.signal.aborted;
  }
}

/** Lost events are a fault of the store at any load, so they end a search as well. */
function verifyDelivery({ nodes, delivery: { lost, unexpected } }: RunResult): void {
  if (lost + unexpected === 0) return;
  throw new Error(
    `with ${nodes} nodes, the watchers lost ${lost} events and received ${unexpected} unexpected ones`,
  );
}

function describe(error: unknown): string {
  if (error instanceof EtcdError || error instanceof Error) return error.message;
  throw error;
}
