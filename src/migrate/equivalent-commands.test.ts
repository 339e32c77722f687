import { expect, test } from "bun:test";
import {
  decodeLeaseRevokeRequest,
  decodeTxnRequest,
  encoded,
  encodeLeaseCheckpointRequest,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodePutRequest,
} from "../api/index.ts";
import { utf8, utf8Text } from "../base/bytes.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import {
  CommandKind,
  decodeCommand,
  encodeCommand,
  encodeExpiringWrite,
  openReplicatedState,
} from "../state/machine/index.ts";
import { EquivalentCommands } from "./equivalent-commands.ts";

const { put, txn, leaseGrant, leaseRevoke, boundedExpiry, deadlineWrite } = CommandKind;

const withTtl = (key, lease, ttl_ms) =>
  encodeExpiringWrite(
    1000,
    ttl_ms,
    put,
    encoded(encodePutRequest, { key: utf8(key), lease, ttl_ms }),
  );

/** The key `b` has lease 1 and expires at 2000, and `a` has lease 2 and expires at 3000. */
function setup() {
  const state = openReplicatedState(openTestDatabase(), { leases: { ttlSecondsMin: 2 } });
  const entryOf = (kind, request) => {
    const data = encodeCommand(kind, 1, 0, "", 0, request);
    return { term: 1, index: state.stateMachine.appliedIndex() + 1, kind: 0, data };
  };
  state.stateMachine.applyNow(entryOf(deadlineWrite, withTtl("b", 1n, 1000)));
  state.stateMachine.applyNow(entryOf(deadlineWrite, withTtl("a", 2n, 2000)));
  const commands = new EquivalentCommands(state);
  const replace = (kind, request) => decodeCommand(commands.replace(entryOf(kind, request)).data);
  const expire = (now_ms, revision_bytes_max = 1000) =>
    replace(boundedExpiry, encoded(encodeLeaseCheckpointRequest, { now_ms, revision_bytes_max }));
  return { commands, replace, expire };
}

test("the expiry of one lease becomes its revocation, and that of none an empty entry", () => {
  const { commands, expire } = setup();
  expect(expire(1999)).toBeNull();
  const { kind, request } = expire(2000);
  expect([kind, decodeLeaseRevokeRequest(request).ID]).toEqual([leaseRevoke, 1n]);
  expect(commands.remainingLeases.size).toBe(0);
});

test("the expiry of several leases deletes their keys in the same order", () => {
  const { kind, request } = setup().expire(3000);
  const keys = decodeTxnRequest(request).success.map((each) => each.request_delete_range.key);
  expect([kind, ...keys.map(utf8Text)]).toEqual([txn, "b", "a"]);
});

test("a command that cairn rejects is omitted, because etcd might accept it", () => {
  const { replace, expire } = setup();
  const outdated = encoded(encodeLeaseRevokeRequest, { ID: 1n, deadline_ms: 1500 });
  expect(replace(leaseRevoke, outdated)).toBeNull();
  expire(3000);
  expect(replace(put, encoded(encodePutRequest, { key: utf8("c"), lease: 1n }))).toBeNull();
});

test("an effect that needs several entries of etcd is an error with the remedy", () => {
  const remedy = /entry \d, which .* start all members with cairn/;
  expect(() => setup().expire(3000, 100)).toThrow(remedy);
  expect(() => setup().replace(deadlineWrite, withTtl("c", 3n, 1000))).toThrow(remedy);
  const { replace, expire } = setup();
  expire(3000);
  const grant = encoded(encodeLeaseGrantRequest, { ID: 1n, TTL: 60 });
  expect(() => replace(leaseGrant, grant)).toThrow(remedy);
});
