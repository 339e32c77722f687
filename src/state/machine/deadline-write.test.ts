import { expect, test } from "bun:test";
import {
  decodeKeyValue,
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encoded,
  encodeLeaseCheckpointRequest,
  encodeLeaseGrantRequest,
  encodePutRequest,
  encodeTxnRequest,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { CommandKind } from "./command.ts";
import { encodeCommand, encodeExpiringWrite } from "./command-codec.ts";
import { KeyExpiries } from "./key-expiries.ts";
import { openReplicatedState } from "./replicated-state.ts";

const { deadlineGrant, deadlineWrite, expiringWrite } = CommandKind;
const key = utf8("a");

function open(ttlSecondsMin = 2, database = openTestDatabase()) {
  const state = openReplicatedState(database, { leases: { ttlSecondsMin } });
  const { stateMachine, store, lessor } = state;
  const apply = (kind, request) => {
    const data = encodeCommand(kind, 1, 0, "", 0, request);
    stateMachine.applyNow({ term: 1, index: stateMachine.appliedIndex() + 1, kind: 0, data });
  };
  const wrapped = (outer, startMs, kind, request) =>
    apply(outer, encodeExpiringWrite(startMs, 1, kind, request));
  return {
    ...state,
    apply,
    wrapped,
    put: (outer, startMs, init) =>
      wrapped(
        outer,
        startMs,
        CommandKind.put,
        encoded(encodePutRequest, { key, lease: 5n, ...init }),
      ),
    remove: (name = key) =>
      apply(CommandKind.deleteRange, encoded(encodeDeleteRangeRequest, { key: name })),
    expiryAt(revision) {
      const view = store.view(revision);
      view.find(key);
      const kv = decodeKeyValue(new KeyExpiries(lessor).recordOf(view));
      return [kv.expires_ms, kv.is_expiry_inferred ? "inferred" : kv.ttl_ms];
    },
    ids: () => [...lessor.leases()].map(({ id }) => id),
  };
}

test("a member's shortest TTL changes neither a granted deadline nor a renewal after a restart", () => {
  const grant = encoded(encodeLeaseGrantRequest, { ID: 5n, TTL: 3, start_ms: 1000 });
  const renewal = { now_ms: 2000, checkpoints: [{ ID: 5n, start_ms: 2000 }] };
  for (const [before, after] of [
    [2, 8],
    [8, 2],
  ]) {
    const first = open(before);
    first.wrapped(deadlineWrite, 1000, deadlineGrant, grant);
    expect(first.lessor.deadlineOf(5n)).toBe(4000);
    first.database.commitNow();
    const second = open(after, first.database);
    second.apply(CommandKind.deadlineUpdate, encoded(encodeLeaseCheckpointRequest, renewal));
    expect(second.lessor.deadlineOf(5n)).toBe(5000);
    expect(second.membership.neededRelease.get().version).toBe("0.6.0");
  }
  const earlier = open(8);
  earlier.apply(deadlineGrant, grant);
  expect(earlier.lessor.deadlineOf(5n)).toBe(9000);
});

test("each of many versions has its own deadline", () => {
  const { put, apply, expiryAt } = open();
  const revisions = [];
  for (let i = 1, revision = 2; i <= 40; i++, revision++) {
    put(deadlineWrite, 1000, { ttl_ms: i });
    revisions.push(revision);
    for (let others = 0; others < i % 5; others++, revision++) {
      apply(CommandKind.put, encoded(encodePutRequest, { key: utf8("other") }));
    }
  }
  expect(revisions.map(expiryAt)).toEqual(revisions.map((_, i) => [1001 + i, 1 + i]));
});

test("a lease of an earlier release outlives its key, and records deadlines from its first new write", () => {
  const { put, remove, expiryAt, ids } = open();
  put(expiringWrite, 1000, { ttl_ms: 100 });
  put(expiringWrite, 1000, { ttl_ms: 200 });
  put(deadlineWrite, 1000, { ttl_ms: 300 });
  remove();
  expect([2, 3, 4].map(expiryAt)).toEqual([
    [1300, "inferred"],
    [1200, 200],
    [1300, 300],
  ]);
  expect(ids()).toEqual([5n]);
});

test("a lease ends with a key that the same transaction attaches and deletes", () => {
  const { put, apply, expiryAt, ids } = open();
  put(deadlineWrite, 1000, { ttl_ms: 100 });
  const request_txn = { success: [{ request_delete_range: { key, range_end: Uint8Array.of(0) } }] };
  const success = [{ request_put: { key, lease: 5n } }, { request_txn }];
  apply(CommandKind.txn, encoded(encodeTxnRequest, { success }));
  expect([ids(), expiryAt(2)]).toEqual([[], [1100, 100]]);
});

test("after an overwrite without a TTL, a lease ends in an entry that follows the compaction", () => {
  const first = open();
  const plainPut = (init) => first.apply(CommandKind.put, encoded(encodePutRequest, init));
  for (const lease of [1n, 2n, 3n]) {
    first.put(deadlineWrite, 1000, { key: utf8(`${lease}`), lease, ttl_ms: 100 });
    plainPut({ key: utf8(`${lease}`) });
  }
  plainPut({ key: utf8("1"), lease: 1n });
  first.apply(CommandKind.compaction, encoded(encodeCompactionRequest, { revision: 6 }));
  first.database.commitNow();
  const { wrapped, put, ids, lessor } = open(2, first.database);
  expect(ids()).toEqual([1n, 2n, 3n]);
  wrapped(deadlineWrite, 1000, deadlineWrite, new Uint8Array(0));
  expect([ids(), lessor.firstDetachedAt]).toEqual([[1n, 3n], 7]);
  put(deadlineWrite, 1000, { key: utf8("3"), lease: 3n, deadline: { expires_ms: 1100 } });
  expect(lessor.leaseOf(utf8("3"))).toBe(3n);
});

test("only leases with a deadline, without keys and older than a minute are removed", () => {
  const { put, remove, apply, wrapped, ids } = open();
  for (const [lease, startMs] of [
    [1n, 1000],
    [2n, 1001],
    [3n, 1000],
  ]) {
    put(expiringWrite, startMs, { key: utf8(`${lease}`), lease, ttl_ms: 3_600_000 });
  }
  apply(CommandKind.leaseGrant, encoded(encodeLeaseGrantRequest, { ID: 4n, TTL: 60 }));
  remove(utf8("1"));
  remove(utf8("2"));
  const checkpoints = [1n, 2n, 3n, 4n, 9n].map((ID) => ({ ID }));
  wrapped(
    deadlineWrite,
    61_000,
    deadlineWrite,
    encoded(encodeLeaseCheckpointRequest, { checkpoints }),
  );
  expect(ids()).toEqual([2n, 3n, 4n]);
});
