/** A whole member with its gRPC and HTTP edges, whose event loop the test runs one turn at a time. */
import { createHash } from "node:crypto";
import { EtcdError, encoded, METHODS, plainMessage } from "../../../src/api/index.ts";
import type { Listener } from "../../../src/http/index.ts";
import { silentLogger, type Timer } from "../../../src/io/index.ts";
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { SimClock } from "../../../src/io/testing/sim-clock.ts";
import { makeEdges, makeListeners } from "../../../src/member/network/listeners.ts";
import { runtimeSettings } from "../../../src/member/runtime/runtime-settings.ts";
import { makeConfig, noGivenFlags } from "../../../src/member/settings/index.ts";
import { Member } from "../../../src/server/index.ts";
import { TEST_AUTH, testMemberOptions } from "../../../src/server/testing/stand-ins.ts";
import { newTestCall } from "../../../src/server/testing/test-call.ts";
import { openFiles } from "../../../src/server/wiring/member-state.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { Connection } from "./connection.ts";
import { MeasuredDisk } from "./measured-disk.ts";
import { counters } from "./work-meter.ts";

const MIB = 1024 * 1024;
/** Large enough for all keys of the larger store, but not for its large values. */
export const RESPONSE_BYTES_MAX = MIB / 2;
/** The member divides this limit into shares for its caches and queues. */
const MEMORY_LIMIT_BYTES = 16 * MIB;
/** Time in which every periodic task of a member runs at least once. */
export const PERIOD_MS = 62_000;
const BATCH_INTERVAL_MS = 10;
const LONG_TIMER_MS = 100;
const DAY_MS = 86_400_000;

export interface TurnObserver {
  beforeTurn(): void;
  afterTurn(): void;
}

/** A clock that can drop long timers, so that periodic work does not land in an arbitrary case. */
class CaseClock extends SimClock {
  dropsLongTimers = false;

  override setTimer(delayMs: number, fire: () => void): Timer {
    if (this.dropsLongTimers && delayMs >= LONG_TIMER_MS) return { cancel() {} };
    return super.setTimer(delayMs, fire);
  }
}

export class MeasuredMember {
  readonly disk = new MeasuredDisk();
  readonly clock = new CaseClock();
  readonly member: Member;
  /** Number of keys, leases, watchers and so on; see `filled-store.ts`. */
  readonly size: number;
  readonly connection: Connection;
  readonly listener: Listener;
  readonly tokens = new Map<string, string>();
  observer: TurnObserver | null = null;
  #nameCount = 0;

  constructor(size: number) {
    const { disk, clock } = this;
    const log = {
      ...silentLogger,
      named: () => silentLogger,
      setLevel() {},
      recentErrors: () => [],
    };
    const warn = (_message: string, fields) => {
      if (this.observer !== null && typeof fields === "function") fields();
    };
    const given = noGivenFlags();
    given.values.set("warning-apply-duration", "0s");
    given.values.set("grpc-keepalive-min-time", "0s");
    const { config } = makeConfig(given);
    const random = new SeededRandom(1);
    disk.makeDirectory("/data");
    const options = testMemberOptions(disk, clock, {
      logger: { ...silentLogger, warn },
      // Every request counts as slow, because describing it for the log is a part of its work.
      slowApplyMs: 0,
      slowCallMs: -1,
      random: {
        uint32: () => random.below(2 ** 32),
        fill: (bytes) => bytes.set(bytes.map(() => random.below(256))),
      },
      newDigest: (algorithm) => {
        const hash = createHash(algorithm);
        const update = (bytes: Uint8Array) => {
          counters.storage.created(bytes);
          hash.update(bytes);
        };
        return { update, finish: () => hash.digest() };
      },
      walSegmentBytes: MIB,
      pageCacheBytes: MIB,
      memoryLimitBytes: MEMORY_LIMIT_BYTES,
      responseBytesMax: RESPONSE_BYTES_MAX,
      batchIntervalMs: BATCH_INTERVAL_MS,
      batchWritesMax: 100,
      compactionPace: { batchRows: 100, restMs: 1 },
      settings: runtimeSettings(config, log),
      auth: { ...TEST_AUTH, tokens: { kind: "simple", ttlMs: DAY_MS } },
      audit: { prefix: "", users: [], methods: [], write() {} },
    });
    this.size = size;
    this.member = new Member(options, openFiles(options));
    const { edge } = this.member;
    const edges = makeEdges({
      config,
      member: edge,
      transport: options.transport,
      certificates: {},
      clock,
      log,
      commandLine: [],
      tracing: null,
    });
    const host = { clock, log, connectionsMax: 1, sockets: [] };
    // The listener is never started, so it opens no port.
    this.listener = makeListeners(config, edge, {}, edges, host).client[0];
    this.connection = new Connection(this.listener);
  }

  async start(): Promise<void> {
    let isReady = false;
    this.member.start(() => {
      isReady = true;
    });
    await this.runUntil(() => isReady);
  }

  /** Ends checkpoints and all other work that runs by a timer rather than for a request. */
  async endPeriodicWork(): Promise<void> {
    this.member.edge.endCheckpoints();
    this.clock.dropsLongTimers = true;
    await this.settle(PERIOD_MS);
  }

  /** Returns a name that no other case has used. */
  newName(): string {
    return `new${String(this.#nameCount++).padStart(3, "0")}`;
  }

  /** Calls a unary method directly, to prepare a case. Requests are sent in groups. */
  async callAll(name: string, requests: readonly object[], user = "root") {
    const row = METHODS.find((each) => each.name === name)!;
    const handler = row.bind(this.member.api);
    const responses = [];
    for (let at = 0; at < requests.length; at += 500) {
      const calls = requests.slice(at, at + 500).map((request) => {
        const call = newTestCall({ token: this.tokens.get(user) ?? null });
        handler(row.decodeRequest(encoded(row.encodeRequest, request)), call);
        return call;
      });
      while (!calls.at(-1).answered && this.#runCallback());
      await this.runUntil(() => calls.every((call) => call.answered));
      for (const { error, response } of calls) {
        if (error instanceof EtcdError) throw new Error(`${name}: ${error.message}`);
        responses.push(plainMessage(response));
      }
    }
    return responses;
  }

  async call(name: string, request: object = {}) {
    return (await this.callAll(name, [request]))[0];
  }

  /** Runs turns until the condition holds and the member is idle. Time passes only while it is idle. */
  async runUntil(isDone: () => boolean): Promise<void> {
    const endMs = this.clock.monotonicMs() + 2 * PERIOD_MS;
    const realEndMs = performance.now() + WAIT_MS;
    for (;;) {
      while (await this.#turn(() => this.connection.send() || this.#runCallback()));
      if (this.connection.openWindows()) continue;
      if (isDone()) return;
      if (performance.now() > realEndMs) throw new Error("the member did not respond");
      // If timers have not helped, the member waits for another thread, as for an import.
      const untilMs = Math.min(endMs, this.clock.monotonicMs() + LONG_TIMER_MS);
      await this.#turn(() => this.clock.runNext(untilMs));
    }
  }

  /** Runs the work that follows a response, such as the commit of the database. */
  async settle(ms = BATCH_INTERVAL_MS): Promise<void> {
    const endMs = this.clock.monotonicMs() + ms;
    await this.runUntil(() => this.clock.monotonicMs() > endMs && this.member.edge.isSettled());
  }

  #runCallback(): boolean {
    return this.disk.step() || this.clock.runNext(this.clock.monotonicMs());
  }

  /** Runs one callback and all promise reactions that follow from it. */
  async #turn(callback: () => boolean): Promise<boolean> {
    this.observer?.beforeTurn();
    const operations = () => counters.storage.operations + counters.logic.operations;
    const before = operations();
    const hasRun = callback();
    await new Promise(setImmediate);
    const hasWorked = operations() > before;
    this.observer?.afterTurn();
    this.connection.receive();
    return hasRun || hasWorked;
  }
}
