/** Clients that write, read and renew a lease through each member, at a rate that is known to fit a slow link. */
import type { KvRequest } from "../checkers/kv-operations.ts";
import { ClientCall } from "../clients/client-call.ts";
import { callMember, outcomeOfError, responseOf } from "../clients/wire.ts";
import type { SimCluster } from "../members/sim-cluster.ts";
import type { SimMember } from "../members/sim-member.ts";
import { authState, checkError } from "../oracles/error-oracle.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import type { Recorder } from "../oracles/recorder.ts";
import type { SimWorld } from "../world/sim-world.ts";

const THINK_MS_MEAN = 250;
const FIRST_LEASE = 2_000_000n;
const LEASE_SECONDS = 5;
const RENEWAL_INTERVAL_MS = (1000 * LEASE_SECONDS) / 3;

export class SteadyLoad {
  hasFailedPut = false;
  lastPutMs = 0;
  /** Number of requests that have succeeded. */
  readonly served = { put: 0, range: 0 };
  /** Leases that have been granted, by the member through which they are renewed. */
  readonly leases = new Map<SimMember, bigint>();
  readonly #world: SimWorld;
  readonly #cluster: SimCluster;
  readonly #recorder: Recorder;
  /** Requests whose outcome is not in the history yet. */
  readonly #pending = new Set<{ request: KvRequest; calledMs: number }>();
  /** Size of the values that the clients write. */
  valueBytes = 0;
  #putCount = 0;
  #isStopped = false;

  constructor({ world, cluster, recorder }) {
    this.#cluster = cluster;
    this.#world = world;
    this.#recorder = recorder;
  }

  start(members: readonly SimMember[]): void {
    for (const [at, member] of members.entries()) {
      const key = `k0${at}`;
      const read = { kind: "range", key, rangeEnd: "", revision: 0, limit: 0, countOnly: false };
      this.#repeat((done) => this.put(member, key, this.valueBytes, done));
      this.#repeat((done) => this.#send(member, { ...read, serializable: false }, done));
      const lease = FIRST_LEASE + BigInt(at);
      this.#send(member, { kind: "lease-grant", lease }, () => {
        this.leases.set(member, lease);
        this.#renew(member, lease);
      });
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const { request, calledMs } of this.#pending) {
      this.#recorder.record(this.#recorder.newClient(), request, calledMs, { kind: "unknown" });
    }
    this.#pending.clear();
  }

  put(member: SimMember, key: string, bytes: number, done: () => void): void {
    const value = `steady ${this.#putCount++}`.padEnd(bytes);
    this.#send(member, { kind: "put", key, value, lease: 0n }, done);
  }

  #repeat(send: (done: () => void) => void): void {
    const delayMs = THINK_MS_MEAN * (0.5 + this.#world.random("steady load").next());
    this.#world.after(delayMs, () => send(() => this.#repeat(send)));
  }

  #renew(member: SimMember, lease: bigint): void {
    if (this.#isStopped || !member.isUp) return;
    member.process.input(1, () => keepAlive(member.services!, lease, () => {}));
    this.#world.after(RENEWAL_INTERVAL_MS, () => this.#renew(member, lease));
  }

  /** Never calls `done` if the member goes down, which ends its clients. */
  #send(member: SimMember, request: KvRequest, done: () => void): void {
    if (this.#isStopped || !member.isUp) return;
    const sent = { request, calledMs: this.#world.nowMs };
    const caller = { user: null, fromIndex: 0, authState: authState(member) };
    this.#pending.add(sent);
    const call = new ClientCall((response, error) => {
      if (!this.#pending.delete(sent)) return;
      const returnTime = this.#world.nowMs;
      this.#world.note(`steady ${request.kind} at ${member.name}: ${error?.message ?? "ok"}`);
      const outcome =
        error === null
          ? { kind: "ok", output: responseOf(request, response!), returnTime }
          : outcomeOfError(error, returnTime);
      this.#recorder.record(this.#recorder.newClient(), request, sent.calledMs, outcome);
      if (error !== null)
        this.#recorder.report(checkError(this.#cluster, member, request, error, caller));
      if (error === null && request.kind in this.served) this.served[request.kind]++;
      if (request.kind === "put" && error === null) this.lastPutMs = returnTime;
      else if (request.kind === "put") this.hasFailedPut = true;
      done();
    });
    member.process.input(1, () => callMember(member.services!, request, LEASE_SECONDS, call));
  }
}
