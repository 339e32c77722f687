/**
 * Kills and freezes leaders while clients write, over a network that duplicates, delays and reorders messages.
 *
 * - A write without a key must succeed unless its own member was hit.
 * - No write may be applied twice.
 * - Counters that are incremented with idempotency keys, through a proxy that repeats requests, must be exact.
 */
import type { EtcdError } from "../../../src/api/index.ts";
import { IdempotentWrite } from "../../../src/client/calls/idempotent-write.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { KvRequest, KvResponse } from "../checkers/kv-operations.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import { callMember, responseOf } from "../clients/wire.ts";
import { ageOfCase } from "../members/age.ts";
import type { SimMember } from "../members/sim-member.ts";
import { SimProcess } from "../world/sim-process.ts";
import { QuietCluster } from "./quiet-cluster.ts";

/** Followers never need a snapshot, after which the outcome of their writes would be unknown. */
const SETTINGS = {
  electionTimeoutMs: 1000,
  heartbeatIntervalMs: 100,
  preVote: true,
  entriesPerSnapshot: 100_000,
  catchupEntries: 100_000,
  quotaBytes: 1 << 30,
};
const PAUSE_MS_MAX = 150;
/** Time after which a counting client gives up an attempt. */
const ATTEMPT_MS = 500;
const COPY_DELAY_MS_MAX = 3000;
/** The version of `puts` counts puts, and that of `swaps` counts transactions that compare the version. */
const COUNTERS = ["puts", "swaps"] as const;

type Counter = (typeof COUNTERS)[number];
type Done = (response: KvResponse | null, error: EtcdError | null) => void;

export class LeaderKills {
  readonly totals = { writes: 0, excused: 0, increments: 0, retries: 0, unknown: 0 };
  readonly #quiet: QuietCluster;
  readonly #random: SeededRandom;
  readonly #clientClock: SimProcess;
  /** Writes without a key that await their response, and whether each may fail. */
  readonly #open = new Set<{ readonly member: SimMember; isExcused: boolean }>();
  /** Lowest and highest version that each key may have. */
  readonly #versions = new Map<string, { min: number; max: number }>();
  #hasEcho = false;
  #keyCount = 0;
  #activeCounters = 0;
  #isStopped = false;

  constructor(seed: number, size: number) {
    const quiet = new QuietCluster(size, SETTINGS, seed, ageOfCase(seed));
    const { members } = quiet.cluster;
    this.#quiet = quiet;
    this.#random = quiet.world.random("leader kills");
    this.#clientClock = new SimProcess(quiet.world, "clients");
    // A connection loses messages only when it breaks.
    const delayMsMean = 1 + this.#random.below(20);
    quiet.network.heal({
      delayMsMin: 0.2,
      delayMsMean,
      loss: 0,
      duplication: 0.3,
      reordering: 0.3,
    });
    quiet.start();
    for (const member of members) this.#writeThrough(member);
    for (const counter of [...COUNTERS, ...COUNTERS]) {
      this.#activeCounters++;
      this.#increment(counter);
    }
  }

  /** Kills the leader, cuts its power or freezes it, and waits until it is back. */
  hitLeader(): void {
    const quiet = this.#quiet;
    quiet.rest(this.#random.below(500));
    quiet.until("a leader", () => quiet.cluster.leader() !== null);
    const leader = quiet.cluster.leader()!;
    const term = leader.member!.node.term();
    const fault = this.#random.below(4);
    if (fault < 2) {
      leader.pause();
      quiet.rest(30);
    }
    const isFrozen = fault === 0;
    if (fault === 3) leader.losePower(this.#random.below(2 ** 31));
    else if (!isFrozen) leader.kill();
    this.#excuse(leader, isFrozen);
    quiet.until("the next leader", () => (quiet.cluster.leader()?.member?.node.term() ?? 0) > term);
    if (isFrozen) leader.resume();
    this.#bringBack(leader);
  }

  /** Stops the clients, and throws if a write got no response or a key has the wrong version. */
  finish(): void {
    const quiet = this.#quiet;
    this.#isStopped = true;
    quiet.until("the responses", () => this.#open.size === 0 && this.#activeCounters === 0, 60_000);
    quiet.rest(COPY_DELAY_MS_MAX);
    let response: KvResponse | null = null;
    this.#send(quiet.cluster.leader()!, rangeOf("a", "z"), undefined, (result) => {
      response = result;
    });
    quiet.until("the last read", () => response !== null);
    const found = new Map(response!.keyValues.map(({ key, version }) => [key, version]));
    for (const [key, { min, max }] of this.#versions) {
      const version = found.get(key) ?? 0;
      if (version >= min && version <= max) continue;
      throw new Error(
        `wrong-count: ${key} was written ${version} times instead of ${min} to ${max}`,
      );
    }
  }

  /** Called after a member was hit, for the writes that were under way. */
  #excuse(member: SimMember, hasSurvived: boolean): void {
    for (const write of this.#open) {
      if (write.member === member) write.isExcused = true;
      if (write.member === member && !hasSurvived) this.#open.delete(write);
    }
  }

  #bringBack(member: SimMember): void {
    member.start();
    this.#quiet.until(
      "the member's return",
      () => member.isReady && member.member!.node.leader() !== 0n,
    );
  }

  /** Writes new keys without idempotency keys and without retries, as etcd's client does. */
  #writeThrough(member: SimMember): void {
    if (this.#isStopped) return;
    this.#later(PAUSE_MS_MAX, () => this.#writeThrough(member));
    if (!member.isRunning || !member.isReady) return;
    const key = `once/${this.#keyCount++}`;
    const version = this.#versionOf(key);
    const { node } = member.member!;
    // A leader that has just thawed appends writes itself until it learns of its successor.
    const isDeposed = node.isLeader() && this.#quiet.cluster.leader() !== member;
    const write = { member, isExcused: isDeposed };
    version.max = 1;
    this.#open.add(write);
    this.#send(member, putOf(key), undefined, (_response, error) => {
      this.#open.delete(write);
      if (error === null) version.min = 1;
      if (error === null) this.totals.writes++;
      else if (write.isExcused) this.totals.excused++;
      else {
        const message = `a write through ${member.name} fails with "${error.message}"`;
        this.#quiet.recorder.report({ rule: "write-failed", message });
      }
    });
  }

  #increment(counter: Counter): void {
    if (this.#isStopped) {
      this.#activeCounters--;
      return;
    }
    const next = () => this.#later(PAUSE_MS_MAX, () => this.#increment(counter));
    // The read also asks for the echo. Without one, an outcome may stay unknown.
    this.#viaProxy(rangeOf(counter, ""), "probe", (read) => {
      if (read === null || !this.#hasEcho) return next();
      const operand = read.keyValues[0]?.version ?? 0;
      const compares = [
        { key: counter, rangeEnd: "", target: "version", result: "equal", operand },
      ];
      const swap = { kind: "txn", compares, success: [putOf(counter)], failure: [] };
      this.#writeOnce(counter === "puts" ? putOf(counter) : swap, (response) => {
        const version = this.#versionOf(counter);
        if (response === null) this.totals.unknown++;
        else if (response.succeeded === false) return next();
        else {
          this.totals.increments++;
          version.min++;
        }
        version.max++;
        next();
      });
    });
  }

  /** Retries by the rules of the client library. The response is null if the outcome is unknown. */
  #writeOnce(request: KvRequest, done: (response: KvResponse | null) => void): void {
    const write = new IdempotentWrite(this.#clientClock);
    const key = `key ${this.#keyCount++}`;
    const attempt = (): void => {
      if (!write.admit(this.#hasEcho)) {
        done(null);
        return;
      }
      if (write.mayRetry() && this.#random.chance(0.3)) {
        this.#later(COPY_DELAY_MS_MAX, () => this.#viaProxy(request, key, () => {}));
      }
      this.#viaProxy(request, key, (response) => {
        if (response !== null) return done(response);
        write.isInDoubt = true;
        if (write.mayRetry()) this.totals.retries++;
        this.#later(PAUSE_MS_MAX, attempt);
      });
    };
    attempt();
  }

  /** Sends a request to any member, which may apply it after the client has given up. Some responses are lost. */
  #viaProxy(request: KvRequest, key: string, done: (response: KvResponse | null) => void): void {
    const members = this.#quiet.cluster.serving();
    const member = members[this.#random.below(members.length)]!;
    let isOver = false;
    const end = (response: KvResponse | null): void => {
      if (isOver) return;
      isOver = true;
      done(response);
    };
    this.#quiet.world.after(ATTEMPT_MS, () => end(null));
    this.#send(member, request, key, (response) => {
      if (this.#random.chance(0.1)) return;
      this.#hasEcho = true;
      end(response);
    });
  }

  #send(
    member: SimMember,
    request: KvRequest,
    idempotencyKey: string | undefined,
    done: Done,
  ): void {
    const call = new ClientCall(
      (response, error) => done(response === null ? null : responseOf(request, response), error),
      { ...CLIENT_CONTEXT, idempotencyKey },
    );
    member.process.input(0, () => callMember(member.services!, request, 0, call as never));
  }

  #versionOf(key: string): { min: number; max: number } {
    if (!this.#versions.has(key)) this.#versions.set(key, { min: 0, max: 0 });
    return this.#versions.get(key)!;
  }

  #later(delayMsMax: number, run: () => void): void {
    this.#quiet.world.after(this.#random.next() * delayMsMax, run);
  }
}

function putOf(key: string): KvRequest {
  return { kind: "put", key, value: "v", lease: 0n };
}

function rangeOf(key: string, rangeEnd: string): KvRequest {
  return {
    kind: "range",
    key,
    rangeEnd,
    revision: 0,
    limit: 0,
    countOnly: false,
    serializable: false,
  };
}
