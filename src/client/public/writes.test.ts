// Writes with a TTL, with a schema and under a lock, against members that fail at chosen steps.

import { expect, test } from "bun:test";
import { z } from "zod";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { useFakeCluster } from "../testing/fake-cluster.ts";
import { ValidationError } from "./index.ts";

const { member, client } = useFakeCluster();
const header = { revision: 5 };

/** Starts a member on which every call succeeds, except that each script handles the first calls of its method. */
async function scripted(scripts = {}) {
  const seen = [];
  const endpoint = await member((name, request, call) => {
    // Like etcd, this member does not know the field for a TTL.
    const operations = [...(request.success ?? []), ...(request.failure ?? [])];
    const puts = [request, ...operations.map(({ request_put }) => request_put)];
    if (puts.some((put) => put?.ignore_lease && put.lease !== 0n)) {
      return fail(3, "lease is provided")(call);
    }
    seen.push({ name, ...request });
    const step = scripts[name]?.shift();
    if (step !== undefined) step(call, request);
    else if (name === "LeaseGrant") call.answer({ ID: request.ID || 10n, TTL: 60 });
    else if (name === "LeaseKeepAlive") call.send({ ID: request.ID, TTL: 60 });
    else call.answer({ header });
  });
  return { kv: client(endpoint), seen, names: () => seen.map(({ name }) => name).join(" ") };
}

const fail = (code, message) => (call) => call.finish(code, `etcdserver: ${message}`);
/** The error of cairn 0.3.0, which has no trailers and does not name the branch. */
const APPLIED = "the request was applied at revision 6, but its response cannot be sent: too large";
const cut = (call) => call.cut();

test("a put with a TTL uses a lease that nobody renews or revokes", async () => {
  const { kv, seen, names } = await scripted();
  const buffer = Buffer.from("a");
  const put = kv.put(buffer, buffer, { ttl: "1500ms" });
  buffer.write("x");
  await put;
  await kv.close();
  expect([names(), seen[0].TTL]).toEqual(["LeaseGrant Put", 2]);
  expect(seen[1]).toMatchObject({ key: utf8("a"), value: utf8("a"), lease: seen[0].ID });
});

test.each([
  ["CONFLICT", { ifRevision: 0 }, {}],
  ["DENIED", {}, { Put: [fail(7, "permission denied")] }],
  ["TIMEOUT", { timeout: "200ms" }, { LeaseGrant: [() => {}] }],
])("the lease of a put that fails with %s is revoked", async (code, options, scripts) => {
  const { kv, seen } = await scripted(scripts);
  await kv.get("a");
  const put = kv.put("a", "b", { ttl: "1h", ...options });
  await expect(put).rejects.toMatchObject({ code, mayHaveHappened: false });
  if (code === "TIMEOUT") await kv.close();
  expect(seen.at(-1)).toEqual({ name: "LeaseRevoke", ID: seen[1].ID });
});

test.each([
  ["a lost connection", cut],
  ["a response that failed", fail(11, APPLIED)],
  [
    "a gRPC server's send limit",
    (call) => call.finish(8, "grpc: trying to send message larger than max (9 vs. 8)"),
  ],
  ["a full database", fail(8, "mvcc: database space exceeded")],
])("the lease is kept after %s, because the put may have happened", async (_what, step) => {
  const { kv, names } = await scripted({ Put: [step] });
  await expect(kv.put("a", "b", { ttl: "1h" })).rejects.toMatchObject({ mayHaveHappened: true });
  await kv.close();
  expect(names()).toBe("LeaseGrant Put");
});

test("a put with a TTL survives a lost grant and a lease that expires too early", async () => {
  const { kv, seen, names } = await scripted({
    LeaseGrant: [cut, fail(9, "lease already exists")],
    Put: [fail(5, "requested lease not found")],
  });
  await kv.put("a", "b", { ttl: "2s" });
  expect(names()).toBe("LeaseGrant LeaseGrant Put LeaseGrant Put");
  expect(new Set(seen.map(({ ID, lease }) => ID ?? lease)).size).toBe(1);
});

const outcome = (succeeded) => (call) => call.answer({ header, succeeded });
const idsOf = (seen, method) => seen.filter(({ name }) => name === method).map(({ ID }) => ID);

test("a transaction grants leases for its final writes, and revokes them after a conflict", async () => {
  const { kv, seen, names } = await scripted({ Txn: [outcome(false), outcome(true)] });
  await kv.transaction(async (t) => {
    t.put("a", "replaced", { ttl: "1h" });
    t.put("a", "first", { ttl: "1m" });
    t.put("a", "final", { lease: (await t.get("a")).lease });
  });
  expect(names()).toBe("LeaseGrant Txn LeaseRevoke LeaseGrant Txn");
  expect([seen[2].ID, seen[3].TTL]).toEqual([seen[0].ID, 60]);
  expect(seen[4].success[0].request_put.lease).toBe(seen[3].ID);
});

test.each([
  ["runs its first branch", outcome(true), [1]],
  ["runs its second branch", outcome(false), [0]],
  ["loses its response", fail(15, `${APPLIED} (the transaction ran its success branch)`), [1]],
  ["is rejected", fail(7, "permission denied"), [0, 1]],
  ["may have happened", cut, []],
])("kv.if revokes only unused leases if it %s", async (_what, step, unused) => {
  const { kv, seen } = await scripted({ Txn: [step] });
  const put = (t) => t.put("a", "b", { ttl: "1h" });
  await kv.if([], put, put).catch(() => {});
  const { success, failure } = seen.find(({ name }) => name === "Txn");
  const leases = [...success, ...failure].map(({ request_put }) => request_put.lease);
  expect(idsOf(seen, "LeaseGrant")).toEqual(leases);
  expect(idsOf(seen, "LeaseRevoke")).toEqual(unused.map((at) => leases[at]));
});

test("a transaction with a TTL is not retried if the caller's own lease may be lost", async () => {
  const { kv, names } = await scripted({ Txn: [fail(5, "requested lease not found")] });
  const both = kv.if([], (t) => [t.put("a", "", { ttl: "1h" }), t.put("b", "", { lease: "7" })]);
  await expect(both).rejects.toMatchObject({ code: "LEASE_LOST" });
  expect(names()).toBe("LeaseGrant Txn LeaseRevoke");
});

test.each([
  ["overwritten", 8n, "0000000000000008", "Range LeaseKeepAlive Range LeaseKeepAlive"],
  ["expired", 7n, undefined, "Range LeaseKeepAlive Range"],
])("refresh notices that the key was %s after its read", async (_what, next, lease, calls) => {
  const { kv, names } = await scripted({
    Range: [7n, next].map((id) => (call) => call.answer({ kvs: [{ key: utf8("a"), lease: id }] })),
    LeaseKeepAlive: [(call) => call.send({ ID: 7n, TTL: 0 })],
  });
  expect([(await kv.refresh("a"))?.lease, names()]).toEqual([lease, calls]);
});

const holder = (lease) => ({ key: utf8(`l/${lease.toString(16)}`), lease, create_revision: 4 });
const taken = (lease) => (call) =>
  call.answer({ header, responses: [{ response_range: { kvs: [holder(lease)] } }] });

test("tryLock writes nothing if the lock is taken, and rejects a name over data", async () => {
  const Range = [7n, 0n].map((lease) => (call) => call.answer({ header, kvs: [holder(lease)] }));
  const { kv, names } = await scripted({ Range });
  expect(await kv.tryLock("l")).toBeNull();
  await expect(kv.tryLock("l")).rejects.toMatchObject({ code: "INVALID" });
  expect(names()).toBe("Range Range");
});

test("tryLock revokes its lease if somebody else was faster", async () => {
  const { kv, names } = await scripted({ Txn: [taken(7n)] });
  expect(await kv.tryLock("l")).toBeNull();
  expect(names()).toContain("LeaseRevoke");
});

test("tryLock recognizes its own key after a lost response", async () => {
  const { kv } = await scripted({ Txn: [cut, taken(10n)] });
  const lock = await kv.tryLock("l");
  expect(lock.fence.compare).toMatchObject({ key: utf8("l/a"), create_revision: 4 });
});

test("tryLock times out instead of waiting for the cluster", async () => {
  const { kv } = await scripted({ Txn: [() => {}] });
  await expect(kv.tryLock("l", { timeout: "100ms" })).rejects.toMatchObject({ code: "TIMEOUT" });
});

test("a value is validated as a reader will see it, and stored as it was given", async () => {
  const { kv, seen } = await scripted();
  const always = kv.revision("a").is(0);
  // A date becomes a string in JSON.
  const invalid = { json: { at: [new Date(0)] }, schema: z.object({ at: z.array(z.date()) }) };
  for (const write of [
    () => kv.put("a", invalid, { ttl: "1h" }),
    () => kv.if(always, (t) => t.put("a", invalid)),
    () => kv.transaction(async (t) => t.put("a", invalid)),
  ]) {
    const error = await write().catch((reason) => reason);
    expect(error).toBeInstanceOf(ValidationError);
    expect([error.code, error.issues[0].path]).toEqual(["INVALID", ["at", 0]]);
    expect(error.message).toStartWith("the value does not match its schema: at.0: ");
  }
  expect(seen).toEqual([]);
  const schema = z.object({ n: z.number().transform((n) => n * 2) });
  await kv.put("a", { json: { n: 1, extra: true }, schema });
  expect(utf8Text(seen[0].value)).toBe('{"n":1,"extra":true}');
});

test("put waits for an asynchronous schema, and a transaction rejects it", async () => {
  const { kv, seen } = await scripted();
  const schema = z.number().refine(async (n) => n > 0);
  await expect(kv.put("a", { json: 0, schema })).rejects.toBeInstanceOf(ValidationError);
  const transaction = kv.transaction(async (t) => t.put("a", { json: 1, schema }));
  await expect(transaction).rejects.toThrow("validates asynchronously");
  const key = Buffer.from("a");
  const put = kv.put(key, { json: 1, schema });
  key.write("x");
  await put;
  expect(seen).toMatchObject([{ key: utf8("a"), value: utf8("1") }]);
});

test.each([
  ["zod", z.object({ n: z.number().transform(String) })],
  ["another library", { "~standard": { version: 1, validate: (value) => ({ value }) } }],
])("a later call does not overtake a put with a synchronous schema of %s", async (_, schema) => {
  const { kv, names } = await scripted();
  await kv.get("a");
  await Promise.all([kv.put("a", { json: { n: 1 }, schema }), kv.delete("a")]);
  expect(names()).toBe("Range Put DeleteRange");
});

test("a transaction whose response failed is committed only if the branch is known", async () => {
  const Txn = [fail(15, `${APPLIED} (the transaction ran its success branch)`), fail(11, APPLIED)];
  const { kv, names } = await scripted({ Txn });
  const run = () => kv.transaction(async (t) => t.put("a", "b") ?? "done");
  expect(await run()).toBe("done");
  await expect(run()).rejects.toMatchObject({ code: "APPLIED", revision: 6, succeeded: undefined });
  expect(names()).toBe("Txn Txn");
});

test.each(["lock", "tryLock"])(
  "%s gives up its place after a response that failed",
  async (name) => {
    const { kv, names } = await scripted({ Txn: [fail(11, APPLIED)] });
    await expect(kv[name]("l")).rejects.toMatchObject({ code: "FAILED", message: "too large" });
    expect(names()).toContain("LeaseRevoke");
  },
);

test("a lock is acquired although the first attempt of every request fails", async () => {
  const noLeader = fail(14, "no leader");
  const succeed = (call) => call.answer({ header, succeeded: true });
  const own = (call) => call.answer({ header, kvs: [{ ...holder(10n), create_revision: 5 }] });
  // The transport leaves this error to the caller's retries.
  const busy = fail(2, "too many requests");
  const { kv, seen } = await scripted({
    LeaseKeepAlive: [noLeader],
    Txn: [busy, succeed],
    Range: [busy, succeed, busy, own, own],
  });
  await kv.lock("l");
  expect([idsOf(seen, "LeaseGrant").length, idsOf(seen, "Txn").length]).toEqual([1, 2]);
});
