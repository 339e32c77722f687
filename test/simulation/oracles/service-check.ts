/**
 * Demands success from a healthy cluster. The other checkers accept a timeout or a missing response, so they would pass
 * a member that does nothing. Here every voter must serve each kind of request at the first attempt.
 */

import {
  type EtcdError,
  errCompacted,
  errNoSpace,
  errTimeout,
  type Services,
} from "../../../src/api/index.ts";
import type { KvRequest } from "../checkers/kv-operations.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import type { MembershipChanges } from "../clients/membership-changes.ts";
import { createRequest } from "../clients/sim-watcher.ts";
import { SimStream } from "../clients/watch-stream.ts";
import { callMember, outcomeOfError, responseOf } from "../clients/wire.ts";
import type { SimCluster } from "../members/sim-cluster.ts";
import type { SimMember } from "../members/sim-member.ts";
import type { SimWorld } from "../world/sim-world.ts";
import { keepAlive } from "./lease-oracle.ts";
import type { Recorder } from "./recorder.ts";

const RESPONSE_MS_MAX = 20_000;
/** A membership change may be rejected until the members have been connected for a while, or a learner has caught up. */
const CHANGE_ATTEMPTS_MAX = 20;
const CHANGE_RETRY_MS = 1000;
const FIRST_LEASE = 1_000_000n;
const LEASE_SECONDS = 60;
const KEY = "k00";

type Send = (services: Services, call: never) => void;

interface Parts {
  readonly world: SimWorld;
  readonly cluster: SimCluster;
  readonly recorder: Recorder;
}

export class ServiceCheck {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  checkRequests(): void {
    const voters = this.voters();
    for (const [at, member] of voters.entries()) {
      this.#checkKeys(member, FIRST_LEASE + BigInt(at));
      this.#checkMaintenance(member);
    }
    const leader = this.#parts.cluster.leader();
    if (leader === null || this.#isBroken()) return;
    const { store, lessor } = leader.member!.state;
    const put = { kind: "put", key: KEY, value: "with a TTL", lease: FIRST_LEASE - 1n } as const;
    const hasTtl =
      this.#request(leader, { ...put, ttlMs: 1000 * LEASE_SECONDS }) &&
      this.#request(leader, { ...put, value: "without a TTL", lease: 0n });
    const error = this.attempt(leader, { kind: "compact", revision: store.revision() });
    if (error !== errCompacted) this.#judge(leader, "a compaction", error);
    if (hasTtl) this.#await("the end of a compacted version's lease", () => !lessor.has(put.lease));
  }

  /** Transfers the leadership, and then adds, promotes and removes a member. */
  checkMembership(changes: MembershipChanges): void {
    const { cluster } = this.#parts;
    if (!this.#await("the last membership change", () => !changes.isBusy, 200_000)) return;
    const voters = this.voters();
    const leader = cluster.leader()!;
    // A cluster with a learner or a stopped member may reject a change.
    if (voters.length < leader.member!.state.membership.count()) return;
    const via = voters.find((each) => each !== leader) ?? leader;
    this.#demand(leader, "a leadership transfer", ({ maintenance }, call) =>
      maintenance.moveLeader({ targetID: via.memberId }, call),
    );
    const machine = cluster.addMachine({ kind: "new", initialCluster: "" });
    this.#change(via, "the addition of a learner", (services, call) =>
      services.cluster.memberAdd({ peerURLs: [machine.peerUrl], isLearner: true }, call),
    );
    if (this.#isBroken()) return;
    changes.begin(machine);
    this.#await(`the start of ${machine.name}`, () => machine.isReady);
    if (machine.member?.options.autoPromote) {
      this.#await(
        "an automatic promotion",
        () => !via.member!.state.membership.member(machine.memberId).isLearner,
      );
    } else {
      this.#change(via, "a promotion", (services, call) =>
        services.cluster.memberPromote({ ID: machine.memberId }, call),
      );
    }
    this.#change(via, "a removal", (services, call) =>
      services.cluster.memberRemove({ ID: machine.memberId }, call),
    );
    machine.isRetired = true;
    machine.kill();
  }

  voters(): SimMember[] {
    const { cluster } = this.#parts;
    this.#await("an election", () => cluster.leader() !== null);
    const voters = cluster.leader()?.member?.node.raft.configuration.voters ?? [];
    return cluster.serving().filter((each) => !each.isRetired && voters.includes(each.memberId));
  }

  #checkKeys(member: SimMember, lease: bigint): void {
    const options = { key: KEY, rangeEnd: "", revision: 0, limit: 0, countOnly: false };
    const read = { kind: "range", ...options, serializable: false } as const;
    const put = { kind: "put", key: KEY, value: `put ${lease}`, lease: 0n } as const;
    const watch = this.#watch(member);
    if (this.#request(member, put)) this.#await(`an event from ${member.name}`, watch.hasEvent);
    watch.close();
    this.#request(member, read);
    this.#request(member, { ...read, serializable: true });
    this.#request(member, { kind: "txn", compares: [], success: [read], failure: [] });
    const success = [{ ...put, value: `txn ${lease}` }];
    this.#request(member, { kind: "txn", compares: [], success, failure: [] });
    this.#request(member, { kind: "delete-range", key: KEY, rangeEnd: "" });
    if (!this.#request(member, { kind: "lease-grant", lease })) return;
    this.#request(member, { ...put, value: `leased ${lease}`, lease });
    let ttlSeconds = 0;
    member.process.input(1, () =>
      keepAlive(member.services!, lease, (ttl) => {
        ttlSeconds ||= ttl;
      }),
    );
    this.#await(`a lease renewal on ${member.name}`, () => ttlSeconds === LEASE_SECONDS);
    this.#demand(member, "a lease's TTL", (services, call) =>
      services.lease.leaseTimeToLive({ ID: lease, keys: true }, call),
    );
    this.#request(member, { kind: "lease-revoke", lease });
  }

  #checkMaintenance(member: SimMember): void {
    this.#demand(member, "a status", ({ maintenance }, call) => maintenance.status({}, call));
    this.#demand(member, "a hash", ({ maintenance }, call) =>
      maintenance.hashKV({ revision: 0 }, call),
    );
    this.#demand(member, "a member list", ({ cluster }, call) =>
      cluster.memberList({ linearizable: true }, call),
    );
    this.#demand(member, "a lease list", ({ lease }, call) => lease.leaseLeases({}, call));
    this.#demand(member, "a defragmentation", ({ maintenance }, call) =>
      maintenance.defragment({}, call),
    );
  }

  /** Opens a watch and waits until the member has created it. */
  #watch(member: SimMember): { hasEvent(): boolean; close(): void } {
    const { world } = this.#parts;
    let [isCreated, hasEvent] = [false, false];
    const stream = new SimStream(world, member, world.random("service check"), () => 0, {
      context: CLIENT_CONTEXT,
      sent() {},
      receive: ({ created, canceled, events }) => {
        isCreated ||= created && !canceled;
        hasEvent ||= events.length > 0;
      },
      ended() {},
    });
    const request = { key: KEY, rangeEnd: "", startRevision: 0, previous: false, filters: [] };
    stream.open(createRequest(request, false));
    this.#await(`a watch on ${member.name}`, () => isCreated);
    return { hasEvent: () => hasEvent, close: () => stream.close() };
  }

  /** Sends a request and adds it to the history. Returns its error, or null. */
  attempt(member: SimMember, request: KvRequest, limitMs = RESPONSE_MS_MAX): EtcdError | null {
    const { world, recorder } = this.#parts;
    const calledMs = world.nowMs;
    const send = (services, call) => callMember(services, request, LEASE_SECONDS, call);
    const { response, error } = this.#call(member, `a ${request.kind}`, send, limitMs);
    if (this.#isBroken()) return errTimeout;
    const returnTime = world.nowMs;
    const outcome =
      error === null
        ? { kind: "ok", output: responseOf(request, response!), returnTime }
        : outcomeOfError(error, returnTime);
    recorder.record(recorder.newClient(), request, calledMs, outcome);
    return error;
  }

  /** Returns whether the request has succeeded. */
  #request(member: SimMember, request: KvRequest): boolean {
    return this.#judge(member, `a ${request.kind}`, this.attempt(member, request));
  }

  #change(member: SimMember, what: string, send: Send): void {
    const { world } = this.#parts;
    for (let attempt = 1; attempt < CHANGE_ATTEMPTS_MAX; attempt++) {
      if (this.#call(member, what, send).error === null) return;
      world.runUntil(world.nowMs + CHANGE_RETRY_MS);
    }
    this.#demand(member, what, send);
  }

  #demand(member: SimMember, what: string, send: Send): void {
    this.#judge(member, what, this.#call(member, what, send).error);
  }

  /** Returns whether there is no error. Only a full database justifies one. */
  #judge(member: SimMember, what: string, error: EtcdError | null): boolean {
    if (error === null || this.#isBroken()) return error === null;
    if (error === errNoSpace && member.oracles.space.isOutOfSpace(member)) return false;
    const message = `${member.name} rejects ${what} although the cluster is healthy: ${error.message}`;
    this.#parts.recorder.report({ rule: "no-service", message });
    return false;
  }

  #call(member: SimMember, what: string, send: Send, limitMs = RESPONSE_MS_MAX) {
    const result = { response: null as object | null, error: null as EtcdError | null };
    if (this.#isBroken()) return result;
    const call = new ClientCall((response, error) => Object.assign(result, { response, error }));
    member.process.input(1, () => send(member.services!, call as never));
    const isDone = () => (result.response ?? result.error) !== null;
    this.#await(`${what} on ${member.name}`, isDone, limitMs);
    return result;
  }

  #await(what: string, isDone: () => boolean, limitMs = RESPONSE_MS_MAX): boolean {
    const { world, recorder } = this.#parts;
    if (!world.runUntil(world.nowMs + limitMs, () => this.#isBroken() || isDone())) {
      recorder.report({ rule: "no-service", message: `${what} did not succeed in ${limitMs} ms` });
    }
    return !this.#isBroken();
  }

  #isBroken(): boolean {
    return this.#parts.recorder.violations.length > 0;
  }
}
