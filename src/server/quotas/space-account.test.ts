import { expect, test } from "bun:test";
import { decodePutRequest, encoded, encodePutRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { errorOf, send } from "./testing/writes.ts";

const LARGE = "v".repeat(100_000);

/** Writes 2,000 small keys and ten versions of a large one. */
function mixedWorld() {
  const world = new MemberWorld().start();
  for (let i = 0; i < 2000; i++) world.put(`small/${i}`, "v".repeat(40));
  for (let i = 0; i < 10; i++) errorOf(world, world.put("large", LARGE));
  world.run(2000);
  return world;
}

function expectUse(world, expected) {
  const use = world.member.parts.account.use();
  for (const [kind, bytes] of Object.entries(expected)) {
    expect(Math.abs(use[kind] - bytes), `${kind} is ${use[kind]}`).toBeLessThanOrEqual(0.2 * bytes);
  }
  const { liveBytes, historyBytes, leaseBytes, otherBytes } = use;
  const { database } = world.member.state.storage;
  expect(liveBytes + historyBytes + leaseBytes + otherBytes).toBe(database.inUseBytes());
}

function compact(world, revision) {
  errorOf(world, send(world, "compact", { revision, physical: true }));
  world.run(2000);
}

test("history is measured in bytes, whatever its share of the revisions is", () => {
  const world = mixedWorld();
  expectUse(world, { liveBytes: 320_000, historyBytes: 950_000 });
  const { store } = world.member.state;
  expect(store.revision() - world.member.parts.account.history.middleRevision()).toBe(4);
  compact(world, store.revision() - 3);
  expectUse(world, { liveBytes: 320_000, historyBytes: 320_000 });
  compact(world, store.revision());
  expectUse(world, { liveBytes: 320_000, historyBytes: 0 });
});

test("the account survives a restart", () => {
  const world = mixedWorld();
  world.stop();
  world.start();
  expectUse(world, { liveBytes: 340_000, historyBytes: 900_000 });
  compact(world, world.member.state.store.revision());
  expectUse(world, { liveBytes: 340_000, historyBytes: 0 });
});

test("most of the space of idempotency records still counts as other state after a restart", () => {
  const world = new MemberWorld().start();
  const request = encoded(encodePutRequest, { key: utf8("key") });
  for (let i = 0; i < 500; i++) {
    const call = newTestCall({ idempotencyKey: `write ${i}` });
    world.member.services.kv.put(decodePutRequest(request), call);
    if (i % 100 === 99) world.run(1000);
  }
  compact(world, world.member.state.store.revision() - 1);
  const { otherBytes } = world.member.parts.account.use();
  expect(otherBytes).toBeGreaterThan(50_000);
  world.stop();
  world.start();
  expect(world.member.parts.account.use().otherBytes).toBeGreaterThan(otherBytes / 2);
});

test("deleted keys are history, and leases are not", () => {
  const world = new MemberWorld().start();
  for (let i = 0; i < 3000; i++) send(world, "leaseGrant", { TTL: 3600 });
  errorOf(world, world.put("key", LARGE));
  errorOf(world, send(world, "deleteRange", { key: utf8("key") }));
  world.run(2000);
  expectUse(world, { liveBytes: 0, historyBytes: 110_000, leaseBytes: 240_000 });
});
