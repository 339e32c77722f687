/**
 * Every instance has clients of its own for as long as it listens, so a replaced instance keeps
 * getting requests. They write, read the latest acknowledged write, and share a few leases.
 */
import { utf8 } from "../../../src/base/bytes.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { KvRequest } from "../checkers/kv-operations.ts";
import { ClientCall } from "../clients/client-call.ts";
import { callMember, responseOf } from "../clients/wire.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import type { Instance } from "./instance.ts";
import type { Ledger, Write } from "./ledger.ts";
import { between, type Stage } from "./stage.ts";

const RANGE = {
  kind: "range",
  limit: 0,
  revision: 0,
  serializable: false,
  countOnly: false,
} as const;
const WAY_MS = 0.5;

export class Clients {
  /** Whether they have sent a request that changes the state, with or without success. */
  hasSentChange = false;
  readonly #stage: Stage;
  readonly #ledger: Ledger;
  readonly #random: SeededRandom;
  readonly #thinkMs: number;
  readonly #prefix: string;
  #lease = { id: 0n, heldUntilMs: 0 };
  #writeCount = 0;

  /** `prefix` begins all their keys. */
  constructor(stage: Stage, ledger: Ledger, thinkMs: number, prefix: string) {
    this.#stage = stage;
    this.#ledger = ledger;
    this.#thinkMs = thinkMs;
    this.#prefix = prefix;
    this.#random = stage.world.random(`clients ${prefix}`);
  }

  async attach(instance: Instance): Promise<void> {
    instance.onOpen = ({ state: { lessor } }) => {
      const revoke = lessor.beginRevoke.bind(lessor);
      lessor.beginRevoke = (id) => {
        // A start applies old revocations again, and nobody watches yet.
        if (instance.isServing) this.#ledger.expired(instance, id);
        return revoke(id);
      };
    };
    if (!(await instance.ready)) return;
    void this.scan(instance);
    // Separate clients, because a write that waits must not hold back reads and renewals.
    const share = instance.options.deployment.memberNames.length;
    void this.#repeat(instance, share, () => this.write(instance));
    void this.#repeat(instance, share, () =>
      this.#random.chance(0.5) ? this.#read(instance) : this.#renew(instance),
    );
  }

  /** Writes without a pause until `isDone` returns true. */
  async flood(instance: Instance, isDone: () => boolean): Promise<void> {
    while (!isDone() && (await this.write(instance)) !== null);
  }

  /** Returns null if the write is not acknowledged. */
  async write(instance: Instance): Promise<Write | null> {
    const sent = this.#ledger.send(instance);
    const key = `${this.#prefix}${++this.#writeCount}`;
    const write = this.#ledger.beginWrite(sent, key);
    const response = await this.#call(instance, { kind: "put", key, value: "", lease: 0n });
    if (response?.kind !== "put") return null;
    this.#stage.world.note(`${instance.name} put ${key} at revision ${response.revision}`);
    this.#ledger.written(sent, write, response.revision);
    return write;
  }

  /** Reads all keys. Returns null if that fails. */
  async scan(instance: Instance): Promise<Set<string> | null> {
    const sent = this.#ledger.send(instance);
    const response = await this.#call(instance, { ...RANGE, key: "\0", rangeEnd: "\0" });
    if (response?.kind !== "range") return null;
    const keys = new Set(response.keyValues.map(({ key }) => key));
    this.#stage.world.note(`${instance.name} has ${keys.size} keys at ${response.revision}`);
    this.#ledger.scanned(sent, keys, response.revision);
    return keys;
  }

  /** Grants a lease that nobody renews. Returns its id, or null if there is no response. */
  async grant(instance: Instance, ttlSeconds: number): Promise<bigint | null> {
    const lease = BigInt(this.#random.uint32()) + 1n;
    const response = await this.#call(instance, { kind: "lease-grant", lease }, ttlSeconds);
    return response === null ? null : lease;
  }

  /** Renews a lease. Returns its TTL in seconds, or null if that fails. */
  async keepAlive(instance: Instance, lease: bigint): Promise<number | null> {
    const ttlSeconds = await this.#exchange<number>(instance, (respond) =>
      keepAlive(instance.member!.services, lease, respond),
    );
    return ttlSeconds === null || ttlSeconds < 0 ? null : ttlSeconds;
  }

  async #repeat(instance: Instance, share: number, send: () => Promise<unknown>): Promise<void> {
    while (instance.isServing) {
      await this.#stage.sleep(-this.#thinkMs * share * Math.log(1 - this.#random.next()));
      await send();
    }
  }

  async #read(instance: Instance): Promise<void> {
    const write = this.#ledger.latestWrite;
    if (write === null) return;
    const sent = this.#ledger.send(instance);
    const response = await this.#call(instance, { ...RANGE, key: write.key, rangeEnd: "" });
    if (response?.kind !== "range") return;
    this.#stage.world.note(`${instance.name} read ${write.key} at revision ${response.revision}`);
    this.#ledger.read(sent, write, response.count === 1, response.revision);
  }

  /** Renews the current lease, or abandons it for a new one. */
  async #renew(instance: Instance): Promise<void> {
    const { nowMs, world } = this.#stage;
    const sent = this.#ledger.send(instance);
    if (this.#lease.heldUntilMs <= nowMs) {
      const id = BigInt(this.#random.uint32()) + 1n;
      const ttlSeconds = this.#random.pick([3, 5, 10, 20]);
      const response = await this.#call(instance, { kind: "lease-grant", lease: id }, ttlSeconds);
      if (response === null) return;
      world.note(`${instance.name} granted lease ${id} for ${ttlSeconds} s`);
      this.#lease = { id, heldUntilMs: nowMs + between(this.#random, 3000, 20_000) };
      this.#ledger.promised(sent, id, ttlSeconds);
      return;
    }
    const lease = this.#lease;
    const ttlSeconds = await this.keepAlive(instance, lease.id);
    if (ttlSeconds === null) return;
    world.note(`${instance.name} renewed lease ${lease.id} for ${ttlSeconds} s`);
    if (ttlSeconds === 0) lease.heldUntilMs = 0;
    else this.#ledger.promised(sent, lease.id, ttlSeconds);
  }

  async #call(instance: Instance, request: KvRequest, ttlSeconds = 0) {
    this.hasSentChange ||= request.kind !== "range" && instance.isServing;
    const response = await this.#exchange<object | null>(instance, (respond) => {
      const [{ api }, call] = [instance.member!, new ClientCall(respond)];
      if (request.kind === "put") this.#stage.requests.put(api, { key: utf8(request.key) }, call);
      else callMember(api, request, ttlSeconds, call as never);
    });
    return response === null ? null : responseOf(request, response);
  }

  /** Returns the first response, or null if the instance closes its listeners before. */
  #exchange<Response>(
    instance: Instance,
    handle: (respond: (response: Response) => void) => void,
  ): Promise<Response | null> {
    return new Promise((resolve) => {
      if (!instance.isServing) resolve(null);
      const respond = (response: Response): void => resolve(instance.isServing ? response : null);
      void instance.ended.then(() => resolve(null));
      instance.process.input(WAY_MS, () => (instance.isServing ? handle(respond) : resolve(null)));
    });
  }
}
