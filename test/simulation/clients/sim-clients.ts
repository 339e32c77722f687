/**
 * Clients: each asks one thing after the other of members of its choice and tells the recorder what it
 * learned. After an unknown outcome the client goes on as a new one. Only writes with an idempotency key are sent more than once.
 */

import {
  AppliedWriteError,
  type CallContext,
  errCompacted,
  errInvalidAuthToken,
  errUserEmpty,
} from "../../../src/api/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { Outcome } from "../checkers/history.ts";
import type { KvRequest, KvResponse } from "../checkers/kv-operations.ts";
import { saysChanged } from "../checkers/kv-operations.ts";
import type { SimCluster } from "../members/sim-cluster.ts";
import type { SimMember } from "../members/sim-member.ts";
import { authState, checkError } from "../oracles/error-oracle.ts";
import type { LeaseOracle } from "../oracles/lease-oracle.ts";
import type { Recorder } from "../oracles/recorder.ts";
import type { SimWorld } from "../world/sim-world.ts";
import { CLIENT_CONTEXT, ClientCall } from "./client-call.ts";
import type { RequestMaker } from "./request-maker.ts";
import type { SimUser } from "./sim-user.ts";
import { callMember, outcomeOfError, responseOf } from "./wire.ts";

export interface ClientOptions {
  readonly thinkMsMean: number;
  readonly timeoutMs: number;
  /** Chance to stay with the same member. */
  readonly loyalty: number;
  /** Null for one that may do everything. */
  readonly user: SimUser | null;
  /** Whether writes have idempotency keys. */
  readonly sendsKeys?: boolean;
}

/** The way between a client and a member, up to so long. */
const WAY_MS_MAX = 2;
/** Longest delays of the copies of a write with an idempotency key. */
const COPY_DELAYS_MS = [5, 3000];
/** Share of the leases of keys with a TTL that clients then renew, revoke and attach other keys to. */
const ADOPTED_SHARE = 0.15;
const KEYED_KINDS = ["put", "delete-range", "txn"];

export class SimClient {
  readonly #world: SimWorld;
  readonly #cluster: SimCluster;
  readonly #recorder: Recorder;
  readonly #leases: LeaseOracle;
  readonly #maker: RequestMaker;
  readonly #random: SeededRandom;
  readonly #options: ClientOptions;
  #client: number;
  #member: SimMember | null = null;
  #isStopped = false;
  #keyCount = 0;

  constructor(
    parts: {
      world: SimWorld;
      cluster: SimCluster;
      recorder: Recorder;
      leases: LeaseOracle;
      maker: RequestMaker;
    },
    options: ClientOptions,
    name: string,
  ) {
    this.#world = parts.world;
    this.#cluster = parts.cluster;
    this.#recorder = parts.recorder;
    this.#leases = parts.leases;
    this.#maker = parts.maker;
    this.#random = parts.world.random(`client ${name}`);
    this.#options = options;
    this.#client = parts.recorder.newClient();
  }

  start(): void {
    const { thinkMsMean } = this.#options;
    const delayMs = -thinkMsMean * Math.log(1 - this.#random.next());
    this.#world.after(Math.min(delayMs, 20 * thinkMsMean), () => this.#ask());
  }

  stop(): void {
    this.#isStopped = true;
  }

  #ask(): void {
    if (this.#isStopped) return;
    const members = this.#cluster.serving();
    if (this.#member === null || !this.#random.chance(this.#options.loyalty)) {
      this.#member = members[this.#random.below(members.length)] ?? null;
    }
    const member = this.#member;
    if (member?.services == null) {
      this.#member = null;
      this.start();
      return;
    }
    const { user } = this.#options;
    if (user?.isLoggedIn === false) {
      user.login(member, () => this.start());
      return;
    }
    const renewal = this.#maker.renewal(this.#random);
    if (renewal !== null) {
      this.#leases.renew(member, renewal, this.#options.timeoutMs, () => this.start());
      return;
    }
    this.#send(member, this.#maker.next(this.#random, member));
  }

  #send(member: SimMember, request: KvRequest): void {
    const client = this.#client;
    const { user } = this.#options;
    const isKeyed = this.#options.sendsKeys === true && this.#isWrite(request);
    const context = isKeyed
      ? { ...CLIENT_CONTEXT, idempotencyKey: `${client}/${this.#keyCount++}` }
      : (user?.context ?? CLIENT_CONTEXT);
    const compare = isKeyed ? this.#sendCopies(request, context) : null;
    const caller = { user, fromIndex: 0, authState: "" };
    const calledMs = this.#world.nowMs;
    const { ttls } = member.oracles;
    const hasTtl = request.kind === "put" && request.ttlMs !== undefined;
    // The history gets a refresh from implied-requests.ts, if it has created a revision.
    const record = (outcome: Outcome<KvResponse>): void => {
      if (!request.isRefresh) this.#recorder.record(client, request, calledMs, outcome);
    };
    let isOver = false;
    const give = (answer: KvResponse | null) => {
      isOver = true;
      if (answer !== null) this.#maker.learn(request, answer);
      this.start();
    };
    const call = new ClientCall((response, error) => {
      if (hasTtl) ttls.answeredPut(request.lease, response, isKeyed ? null : error);
      if (response !== null) {
        user?.told(member, context, responseOf(request, response), caller.fromIndex);
        compare?.(response);
        if (request.withExpiry) {
          this.#recorder.report(member.oracles.versions.checkRange(response.kvs ?? [], calledMs));
        }
      } else if (!(isKeyed && error instanceof AppliedWriteError)) {
        this.#recorder.report(checkError(this.#cluster, member, request, error!, caller));
      }
      this.#world.after(this.#random.next() * WAY_MS_MAX, () => {
        if (isOver) return;
        const { nowMs } = this.#world;
        if (error !== null) {
          const told = outcomeOfError(error, nowMs);
          // A copy may have been applied, and the history that its response needs may be gone.
          const isOpen = isKeyed && (told.kind === "failed" || error === errCompacted);
          const outcome = isOpen ? ({ kind: "unknown" } as const) : told;
          if (error === errInvalidAuthToken || error === errUserEmpty) user?.logOut();
          this.#note(request, error.message);
          record(outcome);
          if (outcome.kind === "unknown") this.#client = this.#recorder.newClient();
          if (outcome.kind !== "ok" || request.kind !== "range") this.#member = null;
          give(null);
          return;
        }
        const output = responseOf(request, response!);
        this.#note(request, `ok ${"revision" in output ? output.revision : ""}`);
        if (saysChanged(output)) this.#recorder.acknowledgedWrites++;
        record({ kind: "ok", output, returnTime: nowMs });
        if (!request.isRefresh && !isKeyed) ttls.answered(request, output, calledMs);
        if (hasTtl && this.#random.chance(ADOPTED_SHARE)) this.#adopt(response.lease, calledMs);
        this.#leases.answered(request, output, calledMs);
        give(output);
      });
    }, context);
    const ttlSeconds = this.#leases.asked(request, calledMs);
    ttls.asked(request, ttlSeconds);
    const { process } = member;
    process.input(this.#random.next() * WAY_MS_MAX, () => {
      const { services } = member;
      if (services === null) return;
      const isSerializable = request.kind === "range" && request.serializable;
      caller.authState = authState(member);
      caller.fromIndex = user?.indexOf(member, isSerializable) ?? 0;
      callMember(services, request, ttlSeconds, call as never);
    });
    this.#world.after(this.#options.timeoutMs, () => {
      if (isOver) return;
      this.#note(request, "no answer in time");
      process.input(0, () => call.abort());
      record({ kind: "unknown" });
      this.#client = this.#recorder.newClient();
      this.#member = null;
      give(null);
    });
  }

  #adopt(lease: bigint, calledMs: number): void {
    if (this.#leases.adopt(lease, calledMs)) this.#maker.adopt(lease);
  }

  #isWrite(request: KvRequest): boolean {
    if (request.kind !== "txn") return KEYED_KINDS.includes(request.kind);
    return [...request.success, ...request.failure].some(({ kind }) => kind !== "range");
  }

  /**
   * Sends a write again through random members. The history has it once, so the checkers notice if it is applied twice.
   * Returns a function that checks that a response equals the first one.
   */
  #sendCopies(request: KvRequest, context: CallContext): (response: object) => void {
    let first: string | null = null;
    const compare = (response: object): void => {
      const text = Bun.inspect(responseOf(request, response), { depth: 20, compact: true });
      first ??= text;
      if (text === first) return;
      const message = `a repeated ${request.kind} gets ${text} instead of ${first}`;
      this.#recorder.report({ rule: "repeat-differs", message });
    };
    for (const delayMs of COPY_DELAYS_MS) {
      this.#world.after(this.#random.next() * delayMs, () => {
        const members = this.#cluster.serving();
        const member = members[this.#random.below(members.length)];
        if (this.#isStopped || member === undefined) return;
        const call = new ClientCall((response) => {
          if (response !== null) compare(response);
        }, context);
        member.process.input(0, () => {
          if (member.services !== null) callMember(member.services, request, 0, call as never);
        });
      });
    }
    return compare;
  }

  #note(request: KvRequest, what: string): void {
    const key = "key" in request ? request.key : "";
    this.#world.note(`client ${this.#client} ${request.kind} ${key}: ${what}`);
  }
}
