/**
 * Values of pods and leases. They are sections of one generated text that mixes recurring field
 * names with unique identifiers, so that a pod compresses to about a quarter of its size.
 *
 * Each value starts with the scheduled time of its write, from which a watcher computes the latency
 * of the event.
 */
import { copyRange } from "../../../base/bytes.ts";
import { digitsAt, putDigits } from "../load/request-source.ts";
import { hashPair, LEASE_BYTES, POD_BYTES_MAX, POD_BYTES_MIN, PodStep, Resource } from "./model.ts";

/** Number of decimal digits of the scheduled time, which is in microseconds. */
export const STAMP_BYTES = 14;

/** Large enough that pods which are written at about the same time rarely share a section. */
const TEXT_BYTES = 16 << 20;
/** A pod grows with each update, as its status and managed fields are filled in. */
const GROWTH_BYTES = 400;
const IDENTIFIER_BYTES = 28;
const IDENTIFIER_LETTERS = Buffer.from("0123456789abcdef");
const FIELDS = [
  '"},"labels":{"app.kubernetes.io/instance":"',
  '"},"ownerReferences":[{"kind":"ReplicaSet","uid":"',
  '"}],"containers":[{"imagePullPolicy":"IfNotPresent","image":"',
  '"},{"valueFrom":{"secretKeyRef":{"name":"',
  '"}],"volumeMounts":[{"readOnly":true,"mountPath":"/var/run/',
  '"},"readinessProbe":{"periodSeconds":10,"httpGet":{"path":"/',
  '"},"containerStatuses":[{"restartCount":0,"containerID":"',
  '"}],"managedFields":[{"operation":"Update","manager":"',
].map((field) => Buffer.from(field));

export class Values {
  readonly #seed: number;
  readonly #text = new Uint8Array(TEXT_BYTES);
  readonly #value = new Uint8Array(POD_BYTES_MAX);

  constructor(seed: number) {
    this.#seed = seed;
    const text = this.#text;
    for (let at = 0; at < TEXT_BYTES;) {
      const field = FIELDS[hashPair(seed, at) % FIELDS.length]!;
      const length = Math.min(field.length, TEXT_BYTES - at);
      copyRange(field, 0, length, text, at);
      at += length;
      for (const end = Math.min(at + IDENTIFIER_BYTES, TEXT_BYTES); at < end; at++) {
        text[at] = IDENTIFIER_LETTERS[hashPair(seed, at) & 15]!;
      }
    }
  }

  /** Returns the value for a write. The bytes are valid until the next call. */
  build(
    resource: Resource,
    object: number,
    generation: number,
    step: number,
    scheduledMs: number,
  ): Uint8Array {
    const identity = hashPair(hashPair(this.#seed + resource, object), generation);
    const spread = POD_BYTES_MAX - POD_BYTES_MIN - PodStep.released * GROWTH_BYTES;
    const podBytes = POD_BYTES_MIN + (hashPair(identity, 0) % spread) + step * GROWTH_BYTES;
    const length = resource === Resource.pods ? podBytes : LEASE_BYTES;
    const start = identity % (TEXT_BYTES - POD_BYTES_MAX);
    copyRange(this.#text, start, start + length, this.#value, 0);
    putDigits(this.#value, 0, STAMP_BYTES, Math.floor(scheduledMs * 1000));
    return this.#value.subarray(0, length);
  }
}

/** Returns the scheduled time at the start of a value, or a negative number if there is none. */
export function parseScheduledMs(value: Uint8Array): number {
  return digitsAt(value, 0, STAMP_BYTES) / 1000;
}
