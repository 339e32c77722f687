/**
 * The requests around the measured load: safety checks, compaction and cleanup. They are rare, so
 * they use the regular client.
 *
 * Invariants: only keys under KEY_PREFIX are written or deleted, and only after `claim` found that
 * prefix empty. Unless the user allows it, a store that has other keys is never compacted.
 */

import { CompareCompareTarget, EtcdError, errCompacted, GrpcCode } from "../../../api/index.ts";
import { utf8 } from "../../../base/bytes.ts";
import { printedCommand } from "../../../base/printed-command.ts";
import { Client } from "../../../client/index.ts";
import type { Clock } from "../../../io/index.ts";
import type { Target } from "../load/connection-set.ts";
import { badFlag } from "../number-flags.ts";
import { ALL_KEYS, COMPACTION_KEY, KEY_PREFIX, objectRange } from "./keys.ts";
import type { ListMethod } from "./lister.ts";
import type { Resource } from "./model.ts";

const CALL = { timeoutMs: 30_000 };
const PHYSICAL_COMPACTION_TIMEOUT_MS = 600_000;
/** The default of etcd, which does not report its quota before version 3.6. */
const QUOTA_BYTES_DEFAULT = 2 ** 31;
/** Objects are deleted in batches, so that no request blocks the store for long. */
const DELETE_BATCH = 5000;
const ZERO = Uint8Array.of(0);
const OTHER_KEYS = [
  { key: ZERO, range_end: ALL_KEYS.key },
  { key: ALL_KEYS.range_end, range_end: ZERO },
];

export class Store {
  readonly #client: Client;
  readonly #target: Target;
  readonly #allowsOtherKeys: boolean;

  constructor(target: Target, clock: Clock, allowsOtherKeys: boolean) {
    const { endpoints, tls, dialTimeoutMs, token } = target;
    const credentials = token === null ? {} : { token };
    this.#client = new Client({ clock, endpoints, tls, dialTimeoutMs, ...credentials });
    this.#target = target;
    this.#allowsOtherKeys = allowsOtherKeys;
  }

  cleanupCommand(): string {
    const flags = { endpoints: this.#target.endpoints.join() };
    return printedCommand(`cairn ctl del --prefix ${KEY_PREFIX}`, { flags });
  }

  close(): void {
    this.#client.close();
  }

  /**
   * Returns the unused part of the database quota on the fullest member. `quotaBytes` replaces the
   * quota that the members report, unless it is 0.
   */
  async measureFreeBytes(quotaBytes: number): Promise<number> {
    const { endpoints, dialTimeoutMs } = this.#target;
    let freeBytes = Number.POSITIVE_INFINITY;
    const clusters = new Set<bigint | undefined>();
    for (const endpoint of endpoints) {
      const member = this.#client.only(endpoint);
      try {
        const timeoutMs = dialTimeoutMs > 0 ? 2 * dialTimeoutMs : CALL.timeoutMs;
        const status = await member.maintenance.status({}, { timeoutMs });
        const reported = status.dbSizeQuota > 0 ? status.dbSizeQuota : QUOTA_BYTES_DEFAULT;
        freeBytes = Math.min(freeBytes, (quotaBytes || reported) - status.dbSizeInUse);
        clusters.add(status.header?.cluster_id);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        badFlag(`cannot get the status of ${endpoint}: ${error.message}`);
      } finally {
        member.close();
      }
    }
    // Otherwise the check for other keys could reach one cluster and the compaction another.
    if (clusters.size > 1) badFlag("the endpoints belong to different clusters");
    return Math.max(0, freeBytes);
  }

  /** Like an API server, falls back to Range if a member lacks RangeStream, as etcd does before version 3.7. */
  async findListMethod(): Promise<ListMethod> {
    for (const endpoint of this.#target.endpoints) {
      const member = this.#client.only(endpoint);
      try {
        await Array.fromAsync(member.kv.rangeStream({ key: COMPACTION_KEY }, CALL));
      } catch (error) {
        if (error instanceof EtcdError && error.code === GrpcCode.Unimplemented) return "Range";
        throw error;
      } finally {
        member.close();
      }
    }
    return "RangeStream";
  }

  /** Reserves the prefix for this process. Fails without writing if the store is in use. */
  async claim(): Promise<void> {
    await this.#rejectOtherKeys();
    const compare = [{ ...ALL_KEYS, target: CompareCompareTarget.CREATE, create_revision: 0 }];
    const success = [{ request_put: { key: COMPACTION_KEY } }];
    const { succeeded } = await this.#client.kv.txn({ compare, success }, CALL);
    if (succeeded) return;
    badFlag(
      `the store already has keys under ${KEY_PREFIX}. If no other benchmark is running, ` +
        `delete them with: ${this.cleanupCommand()}`,
    );
  }

  /** Announces a compaction to `revision`, as an API server does. Returns the new revision. */
  async mark(revision: number): Promise<number> {
    const put = { key: COMPACTION_KEY, value: utf8(String(revision)) };
    const { header } = await this.#client.kv.put(put, CALL);
    return header?.revision ?? 0;
  }

  /** Compacts the whole store. With `signal`, waits until the history is physically removed. */
  async compact(revision: number, signal?: AbortSignal): Promise<void> {
    await this.#rejectOtherKeys();
    const physical = signal !== undefined;
    const options = physical ? { timeoutMs: PHYSICAL_COMPACTION_TIMEOUT_MS, signal } : CALL;
    try {
      await this.#client.kv.compact({ revision, physical }, options);
    } catch (error) {
      // The store's automatic compaction may have been there first.
      const isDone = error instanceof EtcdError && error.message === errCompacted.message;
      if (!isDone && signal?.aborted !== true) throw error;
    }
  }

  /** Deletes the objects with numbers in [from, to). */
  async deleteObjects(resource: Resource, from: number, to: number): Promise<void> {
    for (let first = from; first < to; first += DELETE_BATCH) {
      const range = objectRange(resource, first, Math.min(first + DELETE_BATCH, to));
      await this.#client.kv.deleteRange(range, { ...CALL, mayRepeat: true });
    }
  }

  /** Deletes all remaining keys of the benchmark, and returns the revision of the deletion. */
  async release(): Promise<number> {
    const { header } = await this.#client.kv.deleteRange(ALL_KEYS, { ...CALL, mayRepeat: true });
    return header?.revision ?? 0;
  }

  async #rejectOtherKeys(): Promise<void> {
    if (this.#allowsOtherKeys) return;
    for (const range of OTHER_KEYS) {
      const { count } = await this.#client.kv.range({ ...range, count_only: true }, CALL);
      if (count === 0) continue;
      badFlag(
        `the store has keys outside ${KEY_PREFIX}. This benchmark overloads the store and ` +
          "compacts the history of all keys; use an empty cluster, or pass --allow-other-keys",
      );
    }
  }
}
