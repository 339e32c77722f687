/** Sends writes to a `MemberWorld`, and waits for their outcomes. */
import { expect } from "bun:test";
import {
  AlarmType,
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodeLeaseGrantRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  ProtoWriter,
} from "../../../api/index.ts";
import { newTestCall } from "../../testing/test-call.ts";

export const VALUE = "v".repeat(20_000);
export const METHODS = {
  range: ["kv", encodeRangeRequest, decodeRangeRequest],
  put: ["kv", encodePutRequest, decodePutRequest],
  txn: ["kv", encodeTxnRequest, decodeTxnRequest],
  deleteRange: ["kv", encodeDeleteRangeRequest, decodeDeleteRangeRequest],
  compact: ["kv", encodeCompactionRequest, decodeCompactionRequest],
  leaseGrant: ["lease", encodeLeaseGrantRequest, decodeLeaseGrantRequest],
};

export const hasAlarm = (world) => world.member.state.alarms.isActive(AlarmType.NOSPACE);

/** Sends a request, and then overwrites its bytes, as the next read from a socket would. */
export function send(world, method, request) {
  const [service, encode, decode] = METHODS[method];
  const writer = new ProtoWriter(64);
  encode(writer, request);
  const bytes = writer.finish();
  const call = newTestCall();
  world.member.services[service][method](decode(bytes), call);
  bytes.fill(0);
  return call;
}

export function errorOf(world, call) {
  for (let round = 0; round < 1000 && !call.answered; round++) world.run(20);
  expect(call.answered).toBe(true);
  return call.error;
}

/** Writes until a write fails, and returns its error. */
export function fill(world, keyOf, value = VALUE) {
  for (let i = 0; i < 200; i++) {
    const error = errorOf(world, world.put(keyOf(i), value));
    if (error !== null) return error;
  }
  return null;
}
