import { expect, test } from "bun:test";
import { EtcdError, GrpcCode } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { keys, put, range, txnOf } from "../../state/machine/testing/operations.ts";
import { backUp, request, upload } from "../restore/testing/prepared-restore.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall, TestStream } from "../testing/test-call.ts";
import { isBlank } from "./serving-state.ts";

const error = new EtcdError(GrpcCode.Unavailable, "not serving");
const OPERATIONS = [
  "Status",
  "HashKV",
  "MemberAdd",
  "Restore",
  "Readiness",
  "Range",
  "Snapshot",
  "Put",
  "LeaseKeepAlive",
  "AFutureMethod",
];

function allowed({ member }: MemberWorld): string[] {
  const { context } = newTestCall();
  return OPERATIONS.filter((name) => member.parts.gate.refuse(context, name) === null);
}

test.each([
  ["fenced", "fence", { rejection: error }, []],
  ["starting", "facts", { stage: "no-quorum" }, ["Status"]],
  ["yielding", "fence", { writeRejection: error }, ["Status", "HashKV", "Range", "Snapshot"]],
  ["corrupt", "corruption", { rejection: error }, ["Status"]],
  ["diverged", "divergence", { rejection: error }, ["Status", "HashKV"]],
])("a %s member serves only what its state allows", (_state, part, change, expected) => {
  const world = new MemberWorld().start();
  expect(allowed(world)).toEqual(OPERATIONS);
  const { parts } = world.member;
  Object.assign(part === "facts" ? parts.serving.facts : parts[part], change);
  expect(allowed(world)).toEqual(expected);
});

test("a cluster that awaits its restore can be administered, but gives out no snapshot", () => {
  const world = new MemberWorld({ awaitsRestore: true }).start();
  expect(allowed(world)).toEqual(["Status", "HashKV", "MemberAdd", "Restore", "Readiness"]);
  const call = new TestStream(Infinity);
  world.member.edge.api.maintenance.snapshot({}, call);
  expect(call.error.message).toContain("--await-restore");
  world.member.parts.fence.writeRejection = error;
  expect(allowed(world)).toEqual(["Status", "HashKV"]);
});

test("a raised revision does not end the wait for a restore, but an empty backup does", async () => {
  const world = new MemberWorld({ awaitsRestore: true, random: new SeededRandom(1) }).start();
  world.member.state.store.raise(1000);
  expect(allowed(world)).not.toContain("Range");
  const { id } = await upload(world, backUp(new MemberWorld().start()));
  await request(world, { action: "commit", id, withUsers: false });
  expect(allowed(world)).toEqual(OPERATIONS);
});

test("a cluster whose keys were all deleted and compacted is not blank", () => {
  const world = new MemberWorld().start();
  world.put("a");
  world.run();
  const deletion = { key: utf8("a"), range_end: new Uint8Array(0), prev_kv: false };
  world.member.services.kv.deleteRange(deletion, newTestCall());
  world.run();
  const { store, membership } = world.member.state;
  store.scheduleCompaction(store.revision());
  while (store.isCompacting()) store.compactionStep();
  expect([store.keyCount(), isBlank(store, membership)]).toEqual([0, false]);
});

test.each([
  ["corrupt", "corruption", { rejection: error, servesReads: true }, [true, false, false]],
  ["yielding", "fence", { writeRejection: error }, [true, false, false]],
  ["unreadable", "corruption", { rejection: error }, [false, false, false]],
])("a %s member treats a transaction of reads like a range", (_state, part, change, expected) => {
  const world = new MemberWorld().start();
  Object.assign(world.member.parts[part], change);
  const isServed = (txn) => {
    const call = newTestCall();
    world.member.api.kv.txn(txn, call);
    world.run();
    return call.response !== null;
  };
  const onlyCompares = txnOf([], [], [keys("a")]);
  const requests = [txnOf([range("a"), range("b")]), txnOf([range("a")], [put("a")]), onlyCompares];
  expect(requests.map(isServed)).toEqual(expected);
});
