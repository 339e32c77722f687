import { expect, test } from "bun:test";
import { decodeLease, encoded, encodeLease, ProtoWriter } from "../../../api/index.ts";
import { openTestDatabase } from "../../../database/testing/open-test-database.ts";
import { removeCheckpoints } from "./lease-checkpoints.ts";

test("leases go to etcd with their whole time", () => {
  const database = openTestDatabase();
  for (const [i, RemainingTTL] of [0, 3].entries()) {
    const writer = new ProtoWriter();
    encodeLease(writer, { ID: 5n, TTL: 600, RemainingTTL });
    database.put("lease", Uint8Array.of(i), writer.finish());
  }
  removeCheckpoints(database);
  const found: unknown[] = [];
  database.forEach("lease", (_key, value) => found.push(decodeLease(value).RemainingTTL));
  expect(found).toEqual([0, 0]);
});

test("a lease with a deadline goes to etcd as an ordinary lease", () => {
  const database = openTestDatabase();
  const writer = new ProtoWriter();
  encodeLease(writer, { ID: 5n, TTL: 600, DeadlineMs: 1000 });
  database.put("lease", Uint8Array.of(1), writer.finish());
  removeCheckpoints(database);
  const lease = decodeLease(database.get("lease", Uint8Array.of(1)));
  expect(lease).toMatchObject({ ID: 5n, TTL: 600, DeadlineMs: 0 });
});

test("a lease whose deadline has passed does not get its TTL again", () => {
  const database = openTestDatabase();
  for (const [ID, DeadlineMs] of [
    [1n, 5000],
    [2n, 5001],
    [3n, 0],
  ]) {
    database.put(
      "lease",
      Uint8Array.of(Number(ID)),
      encoded(encodeLease, { ID, TTL: 60, DeadlineMs }),
    );
  }
  removeCheckpoints(database, 5000);
  const seconds = [];
  database.forEach("lease", (_key, row) => seconds.push(decodeLease(row).TTL));
  expect(seconds).toEqual([1, 60, 60]);
});

test("a lease that an uncommitted entry renews keeps its TTL", () => {
  const database = openTestDatabase();
  const key = Uint8Array.of(1);
  database.put("lease", key, encoded(encodeLease, { ID: 1n, TTL: 60, DeadlineMs: 4000 }));
  removeCheckpoints(database, 5000, () => 63_000);
  expect(decodeLease(database.get("lease", key)).TTL).toBe(60);
});
