import { expect, test } from "bun:test";
import { EtcdError, GrpcCode } from "../../api/index.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall, TestStream } from "../testing/test-call.ts";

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
  ["starting", "fence", { servesOnlyStatus: true }, ["Status"]],
  ["yielding", "fence", { writeRejection: error }, ["Status", "HashKV", "Range", "Snapshot"]],
  ["corrupt", "corruption", { rejection: error }, ["Status"]],
  ["diverged", "divergence", { rejection: error }, ["Status", "HashKV"]],
])("a %s member serves only what its state allows", (_state, part, change, expected) => {
  const world = new MemberWorld().start();
  expect(allowed(world)).toEqual(OPERATIONS);
  Object.assign(world.member.parts[part], change);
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
