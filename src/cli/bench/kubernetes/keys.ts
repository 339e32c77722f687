/**
 * Keys of the workload. They have the shape of Kubernetes' keys under a prefix of their own, and
 * sort by the number of their object, so that a range of objects is a range of keys.
 */
import { type KeyRange, rangeOfPrefix, utf8 } from "../../../base/bytes.ts";
import { digitsAt, putDigits } from "../load/request-source.ts";
import { PODS_PER_NAMESPACE, Resource } from "./model.ts";

export const KEY_PREFIX = "/cairn-bench/kubernetes/";
export const ALL_KEYS: KeyRange = rangeOfPrefix(utf8(KEY_PREFIX));
/** The key that API servers update before each compaction. It also marks the prefix as in use. */
export const COMPACTION_KEY: Uint8Array = utf8(`${KEY_PREFIX}compact_rev_key`);

const OBJECT_DIGITS = 8;
const NAMESPACE_DIGITS = 5;
const GENERATION_DIGITS = 5;
const LEASE_PREFIX = `${KEY_PREFIX}leases/kube-node-lease/node-`;
const POD_PREFIX = `${KEY_PREFIX}pods/ns-`;
const POD_NUMBER_AT = POD_PREFIX.length + NAMESPACE_DIGITS + "/pod-".length;

const leaseKey = utf8(`${LEASE_PREFIX}00000000`);
const podKey = utf8(`${POD_PREFIX}00000/pod-00000000-00000`);

/**
 * Returns the key of an object. Each replacement of a pod has a new name, which ends with its
 * generation. The bytes are valid until the next call.
 */
export function objectKey(resource: Resource, object: number, generation: number): Uint8Array {
  if (resource === Resource.leases) {
    putDigits(leaseKey, LEASE_PREFIX.length, OBJECT_DIGITS, object);
    return leaseKey;
  }
  putDigits(podKey, POD_PREFIX.length, NAMESPACE_DIGITS, Math.floor(object / PODS_PER_NAMESPACE));
  putDigits(podKey, POD_NUMBER_AT, OBJECT_DIGITS, object);
  putDigits(podKey, podKey.length - GENERATION_DIGITS, GENERATION_DIGITS, generation);
  return podKey;
}

/** Returns the number in the key of a pod, or -1. */
export function parsePodNumber(key: Uint8Array): number {
  return digitsAt(key, POD_NUMBER_AT, OBJECT_DIGITS);
}

export function resourceRange(resource: Resource): KeyRange {
  return rangeOfPrefix(utf8(resource === Resource.leases ? LEASE_PREFIX : POD_PREFIX));
}

/** Returns the range of the objects with numbers in [from, to). */
export function objectRange(resource: Resource, from: number, to: number): KeyRange {
  return {
    key: objectKey(resource, from, 0).slice(),
    range_end: objectKey(resource, to, 0).slice(),
  };
}

/** Returns the range of the pods in a namespace. */
export function namespaceRange(namespace: number): KeyRange {
  const firstPod = namespace * PODS_PER_NAMESPACE;
  return objectRange(Resource.pods, firstPod, firstPod + PODS_PER_NAMESPACE);
}
