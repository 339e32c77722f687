/**
 * Turns a schedule into the transactions that kube-apiserver sends. Each one compares the key's mod
 * revision with the latest known one (0 for a new object) and then puts or deletes the key.
 *
 * Invariant: an object has at most one write in flight, because the next one needs its revision.
 */
import { CompareCompareTarget, encodeTxnRequest, ProtoWriter } from "../../../api/index.ts";
import { envelopeView, type RequestSource } from "../load/request-source.ts";
import { FieldScanner, type FieldVisitor, NESTED } from "../wire/field-scanner.ts";
import { objectKey } from "./keys.ts";
import { PodStep, Resource, type Schedule } from "./model.ts";
import type { Population } from "./population.ts";
import { LATENCY_LIMIT_MS } from "./run-result.ts";
import type { Values } from "./values.ts";

/** A summary of a set of revisions, by which writes are compared with events. */
export class RevisionTally {
  count = 0;
  latest = 0;
  /** The sum of the revisions, modulo 2^32. */
  checksum = 0;

  add(revision: number): void {
    this.count++;
    this.latest = Math.max(this.latest, revision);
    this.checksum = (this.checksum + revision) >>> 0;
  }
}

const TxnField = { header: 1, revision: 103, succeeded: 2 } as const;

/** One client's write in flight, and the fields of its response. */
class PendingWrite implements FieldVisitor {
  readonly scanner: FieldScanner = new FieldScanner(this);
  resource: Resource = Resource.leases;
  object = 0;
  isDeletion = false;
  revision = 0;
  hasSucceeded = false;

  select(path: number): number {
    return path === TxnField.header ? NESTED : 0;
  }

  onNumber(path: number, value: number): void {
    if (path === TxnField.revision) this.revision = value;
    else if (path === TxnField.succeeded) this.hasSucceeded = value !== 0;
  }
}

export class WriteSource implements RequestSource {
  readonly path = "/etcdserverpb.KV/Txn";
  /** The successful writes, indexed by Resource. */
  readonly written = [new RevisionTally(), new RevisionTally()] as const;
  /** Number of writes that reached the latency limit. */
  slowCount = 0;
  valueBytes = 0;
  /** Called when a write ends with an error. */
  onFailure: (() => void) | null = null;
  readonly #schedule: Schedule;
  readonly #population: Population;
  readonly #values: Values;
  readonly #pending: PendingWrite[] = [];
  readonly #writer = new ProtoWriter();

  constructor(schedule: Schedule, population: Population, values: Values) {
    this.#schedule = schedule;
    this.#population = population;
    this.#values = values;
  }

  isReady(): boolean {
    const { resource, object } = this.#schedule;
    return this.#population[resource].isBusy[object] === 0;
  }

  next(_index: number, startMs: number, slot: number): Uint8Array {
    const { resource, object, step } = this.#schedule;
    this.#schedule.advance();
    const table = this.#population[resource];
    table.isBusy[object] = 1;
    this.#pending[slot] ??= new PendingWrite();
    const pending = this.#pending[slot];
    pending.scanner.reset();
    pending.resource = resource;
    pending.object = object;
    pending.isDeletion = resource === Resource.pods && step === PodStep.delete;
    pending.hasSucceeded = false;

    const generation = table.generations[object]!;
    const mod_revision = table.revisions[object]!;
    const key = objectKey(resource, object, generation);
    let value: Uint8Array | null = null;
    if (pending.isDeletion) {
      table.deletionsMs[object] = startMs;
    } else {
      value = this.#values.build(resource, object, generation, step, startMs);
      this.valueBytes += value.length;
    }
    return envelopeView(this.#writer, (writer) =>
      encodeTxnRequest(writer, {
        compare: [{ target: CompareCompareTarget.MOD, key, mod_revision }],
        success: [
          value === null ? { request_delete_range: { key } } : { request_put: { key, value } },
        ],
      }),
    );
  }

  onBytes(slot: number, bytes: Buffer, from: number, to: number): void {
    this.#pending[slot]!.scanner.push(bytes, from, to);
  }

  onResponse(slot: number, isOk: boolean, latencyMs: number): string | null {
    const { resource, object, isDeletion, revision, hasSucceeded, scanner } = this.#pending[slot]!;
    const table = this.#population[resource];
    table.isBusy[object] = 0;
    if (!isOk) {
      this.onFailure?.();
      return null;
    }
    if (!scanner.isComplete) return "the response to a transaction is malformed";
    if (!hasSucceeded) return "conflict: the key does not have the expected revision";
    table.revisions[object] = isDeletion ? 0 : revision;
    if (isDeletion) table.generations[object]!++;
    this.written[resource].add(revision);
    if (latencyMs >= LATENCY_LIMIT_MS) this.slowCount++;
    return null;
  }
}
