/**
 * Runs unary calls from a number of clients, each with one call in flight. Without a rate, a client
 * sends its next request after the answer (closed loop). With a rate, the start times are fixed in
 * advance and latency counts from the intended start, even while all clients are busy. So a stalled
 * server cannot hide the requests that it delayed.
 *
 * Invariants: a slot is in flight, free, or parked because its connection is lost; each of the
 * `issued` requests ends as one success or one error.
 */
import { type Clock, every, type Timer } from "../../../io/index.ts";
import { LatencyRecorder } from "../report/latency-recorder.ts";
import type { CallListener, Connect, LoadConnections } from "./connection-set.ts";
import { ErrorCounts } from "./error-counts.ts";
import type { RequestSource } from "./request-source.ts";

export interface LoadPlan {
  readonly clients: number;
  readonly connections: number;
  /** Infinity when only the duration limits the run. */
  readonly total: number;
  /** Infinity when only the number of requests limits the run. */
  readonly durationMs: number;
  /** Requests per second; 0 sends each request as soon as a client is free. */
  readonly ratePerSecond: number;
  /** Waits with timers only. This saves most of a core, but requests start about 1 ms late. */
  readonly avoidsPolling?: boolean;
  /** Uses the clients in turn, so that even a light load is spread over all connections. */
  readonly rotatesClients?: boolean;
}

export interface LoadResult {
  readonly latencies: LatencyRecorder;
  readonly errors: ErrorCounts;
  readonly elapsedMs: number;
  /** Requests that were due but never sent, because the rate was too high for the server. */
  readonly unsent: number;
}

const CALL_TIMEOUT_MS = 30_000;
const SUPERVISE_MS = 200;
/** Timers are too coarse for shorter waits; the run polls the clock instead. */
const SPIN_MS = 1.5;
const ALL_LOST_MAX_MS = 10_000;

export class LoadRun implements CallListener {
  readonly latencies = new LatencyRecorder();
  readonly errors = new ErrorCounts();
  issued = 0;
  onBytes?: NonNullable<CallListener["onBytes"]>;
  readonly #plan: LoadPlan;
  readonly #source: RequestSource;
  readonly #set: LoadConnections;
  readonly #clock: Clock;
  readonly #startMs: Float64Array;
  readonly #sentMs: Float64Array;
  readonly #isFlying: Uint8Array;
  /** Number of each slot's request, or -1 once it has been sent again. */
  readonly #numbers: Float64Array;
  #flying = 0;
  #free: number[] = [];
  readonly #parked = new Set<number>();
  /** Connections with calls that are not flushed yet. May contain duplicates. */
  readonly #touched: number[] = [];
  #beganMs = 0;
  #lastAnswerMs = 0;
  #endMs = Number.POSITIVE_INFINITY;
  #isStopped = false;
  /** True once the run has noticed the end of its duration. */
  #isTimeUp = false;
  #hasWakeUp = false;
  #supervisor: Timer | null = null;
  #lostSinceMs = -1;
  #connected: Promise<void> | null = null;
  #finish: ((failure: Error | null) => void) | null = null;

  constructor(connect: Connect, plan: LoadPlan, source: RequestSource, clock: Clock) {
    this.#plan = plan;
    this.#source = source;
    if (source.onBytes !== undefined) this.onBytes = source.onBytes.bind(source);
    this.#set = connect(plan.connections, source.path, this);
    this.#clock = clock;
    this.#startMs = new Float64Array(plan.clients);
    this.#sentMs = new Float64Array(plan.clients);
    this.#isFlying = new Uint8Array(plan.clients);
    this.#numbers = new Float64Array(plan.clients);
  }

  /** Opens the connections before the run, so that connecting is not part of the measured time. */
  connect(): Promise<void> {
    this.#connected ??= this.#set.open();
    return this.#connected;
  }

  /**
   * Connects, runs to the end and disconnects. Fails when no connection can be opened or when all
   * stay lost.
   */
  async run(): Promise<LoadResult> {
    try {
      await this.connect();
      await this.#work();
    } finally {
      this.#set.close();
    }
    const until = Math.max(this.#lastAnswerMs, this.#beganMs);
    return {
      latencies: this.latencies,
      errors: this.errors,
      elapsedMs: until - this.#beganMs,
      unsent: this.#unsentCount(),
    };
  }

  /** Stops sending. The run ends when the open calls are answered. */
  stop(): void {
    this.#isStopped = true;
    this.#checkFinished();
  }

  /** Completed part of the run, from 0 to 1. */
  progress(): number {
    if (this.#beganMs === 0) return 0;
    const { total, durationMs } = this.#plan;
    const byTime = (this.#clock.monotonicMs() - this.#beganMs) / durationMs;
    return Math.min(1, Math.max((this.latencies.count + this.errors.total) / total, byTime));
  }

  elapsedMs(): number {
    return this.#beganMs === 0 ? 0 : this.#clock.monotonicMs() - this.#beganMs;
  }

  onAnswer(slot: number, code: number, message: string, atMs: number): void {
    this.#isFlying[slot] = 0;
    this.#flying--;
    this.#lastAnswerMs = atMs;
    const latencyMs = atMs - this.#startMs[slot]!;
    const unexpected = this.#source.onResponse?.(slot, code === 0, latencyMs) ?? null;
    if (code !== 0) this.errors.add(message === "" ? `gRPC code ${code}` : message);
    else if (unexpected !== null) this.errors.add(unexpected);
    else this.latencies.record(latencyMs);
    this.#free.push(slot);
  }

  resend(slot: number): boolean {
    const [connection, number] = [this.#set.of(slot), this.#numbers[slot]!];
    if (connection === null || number < 0) return false;
    this.#numbers[slot] = -1;
    connection.start(slot, this.#source.next(number, this.#startMs[slot]!, slot));
    connection.flush();
    return true;
  }

  onBatch(): void {
    this.#issueFree();
  }

  onLost(index: number, slots: readonly number[], reason: string): void {
    const now = this.#clock.monotonicMs();
    for (const slot of slots) this.onAnswer(slot, -1, `connection lost: ${reason}`, now);
    for (let slot = index; slot < this.#plan.clients; slot += this.#set.size) {
      this.#parked.add(slot);
    }
    this.#free = this.#free.filter((slot) => !this.#parked.has(slot));
    this.#issueFree();
  }

  onRestored(index: number): void {
    for (let slot = index; slot < this.#plan.clients; slot += this.#set.size) {
      if (this.#parked.delete(slot)) this.#free.push(slot);
    }
    this.#issueFree();
  }

  #work(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#finish = (failure) => {
        this.#finish = null;
        this.#supervisor?.cancel();
        if (failure === null) resolve();
        else reject(failure);
      };
      this.#beganMs = this.#clock.monotonicMs();
      this.#endMs = this.#beganMs + this.#plan.durationMs;
      for (let slot = this.#plan.clients - 1; slot >= 0; slot--) this.#free.push(slot);
      this.#supervisor = every(this.#clock, SUPERVISE_MS, () => this.#supervise());
      this.#issueFree();
    });
  }

  /** Sends the requests that are due, as far as clients are free. */
  #issueFree(): void {
    if (this.#finish === null) return;
    const { ratePerSecond, rotatesClients } = this.#plan;
    // Without a rate, all requests of this loop start now, because they leave in one write.
    let now = this.#clock.monotonicMs();
    while (this.#free.length > 0 && this.#mayIssue()) {
      let startMs = now;
      if (ratePerSecond > 0) {
        now = this.#clock.monotonicMs();
        startMs = this.#beganMs + (this.issued * 1000) / ratePerSecond;
        if (startMs > now) {
          if (startMs < this.#endMs) this.#wakeUpAt(startMs - now);
          break;
        }
      }
      if (startMs >= this.#endMs || this.#isTimeUp) break;
      if (this.#source.isReady?.() === false) break;
      this.#start(rotatesClients ? this.#free.shift()! : this.#free.pop()!, startMs, now);
    }
    // Requests that were due before the end are still sent if a client is free at the first check
    // after it.
    if (this.#clock.monotonicMs() >= this.#endMs) this.#isTimeUp = true;
    for (const index of this.#touched) this.#set.of(index)?.flush();
    this.#touched.length = 0;
    this.#checkFinished();
  }

  #start(slot: number, startMs: number, now: number): void {
    const connection = this.#set.of(slot);
    if (connection === null) {
      // The server is going away and accepts no new calls; onRestored frees the slot.
      this.#parked.add(slot);
      return;
    }
    this.#startMs[slot] = startMs;
    this.#sentMs[slot] = now;
    this.#isFlying[slot] = 1;
    this.#flying++;
    this.#numbers[slot] = this.issued;
    connection.start(slot, this.#source.next(this.issued, startMs, slot));
    this.issued++;
    const index = slot % this.#set.size;
    if (this.#touched.at(-1) !== index) this.#touched.push(index);
  }

  #wakeUpAt(delayMs: number): void {
    if (this.#hasWakeUp) return;
    this.#hasWakeUp = true;
    const wake = () => {
      this.#hasWakeUp = false;
      this.#issueFree();
    };
    if (this.#plan.avoidsPolling) this.#clock.setTimer(Math.ceil(delayMs), wake);
    else if (delayMs > SPIN_MS) this.#clock.setTimer(Math.floor(delayMs - SPIN_MS / 2), wake);
    else this.#clock.soon(wake);
  }

  #mayIssue(): boolean {
    return !this.#isStopped && this.issued < this.#plan.total;
  }

  #checkFinished(): void {
    if (this.#finish === null || this.#flying > 0) return;
    if (!this.#mayIssue() || this.#isTimeUp) this.#finish(null);
  }

  #supervise(): void {
    const now = this.#clock.monotonicMs();
    for (let slot = 0; slot < this.#plan.clients; slot++) {
      if (this.#isFlying[slot] === 1 && now - this.#sentMs[slot]! > CALL_TIMEOUT_MS) {
        this.#set.abandon(slot % this.#set.size, `no response within ${CALL_TIMEOUT_MS / 1000} s`);
      }
    }
    if (this.#parked.size < this.#plan.clients) this.#lostSinceMs = -1;
    else if (this.#lostSinceMs < 0) this.#lostSinceMs = now;
    else if (now - this.#lostSinceMs > ALL_LOST_MAX_MS) {
      this.#finish?.(new Error("all connections were lost and none could be re-established"));
      return;
    }
    this.#issueFree();
  }

  #unsentCount(): number {
    const { ratePerSecond, durationMs } = this.#plan;
    if (ratePerSecond === 0 || durationMs === Number.POSITIVE_INFINITY || this.#isStopped) return 0;
    const due = Math.min(this.#plan.total, Math.ceil((durationMs / 1000) * ratePerSecond));
    return Math.max(0, due - this.issued);
  }
}
