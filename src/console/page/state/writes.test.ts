// What the console reports about a write that fails.
import { afterEach, expect, jest, spyOn, test } from "bun:test";

// The page reads its address while its modules load.
globalThis.location = { search: "", pathname: "/console" };
const modules = Promise.all([import("./writes.ts"), import("../transfer/restore-key.ts")]);
const [{ deleteKey, deletePrefix, lastDeletion, writeKey }, { restoreKey }] = await modules.finally(
  () => {
    delete globalThis.location;
  },
);

afterEach(() => jest.restoreAllMocks());

const respond = (response) => spyOn(globalThis, "fetch").mockImplementation(async () => response());
const failure = (status, error, more, headers) => () =>
  Response.json({ error, ...more }, { status, headers });
const writes = [() => writeKey("k", "v", null), () => deleteKey("k", { revision: 5 })];

test.each([
  ["a lost connection", () => Promise.reject(new TypeError("Failed to fetch"))],
  ["an internal error", failure(500, "context canceled")],
  ["a timeout", failure(503, "etcdserver: request timed out")],
  ["a proxy's error page", () => new Response("<html>", { status: 520 })],
  ["a proxy's error that mentions a quota", failure(503, "upstream quota")],
])("the outcome of a write is unknown after %s", async (_what, response) => {
  respond(response);
  for (const write of writes) {
    await expect(write()).rejects.toThrow("may or may not have been applied");
  }
});

test.each([
  [412, "the key has changed", false, {}],
  [503, "mvcc: database space exceeded", false, { "Cairn-Error": "resource-exhausted" }],
  [500, "the request was applied at revision 6", true, {}],
])("a known outcome is reported as it is: %d %s", async (status, message, applied, headers) => {
  respond(failure(status, message, { applied }, headers));
  for (const write of writes) {
    await expect(write()).rejects.toMatchObject({ status, message, isApplied: applied });
  }
});

test("the key of a lock is not written, unlike another key of its lease", async () => {
  const sent = respond(() => Response.json({}));
  const seen = { revision: 5, lease: "1f" };
  await expect(writeKey("lock/1f", "v", seen)).rejects.toThrow("belongs to a lock");
  expect(sent).not.toHaveBeenCalled();
  await writeKey("services/a1f", "v", seen);
  expect(sent).toHaveBeenCalledTimes(1);
});

test("a deletion succeeds even if the body of its response is cut off", async () => {
  respond(() => new Response('{"revis'));
  expect(await deleteKey("k", { revision: 5 })).toBe(5);
});

test("the restore of a value alone is conditional on the revision that was shown", async () => {
  const fetch = respond(failure(412, "the key has changed"));
  const plan = { before: { value: Buffer.from("old"), revision: 3 }, now: { revision: 7 } };
  const restore = restoreKey("k", plan, false, new AbortController().signal);
  await expect(restore).rejects.toMatchObject({ isConflict: true });
  expect(fetch.mock.calls.map(([, { headers }]) => headers.get("If-Match"))).toEqual(["7"]);
});

test("the deletion of a prefix spares keys that were updated after they were shown", async () => {
  const fetch = respond(() => Response.json({ revision: 9, deleted: 1 }));
  await deletePrefix("p/", 7);
  expect(fetch.mock.calls[0][0]).toEndWith("prefix&unchanged=7");
});

test.each([
  [1, { revision: 8, ownRevision: 9 }],
  [0, { revision: 7, ownRevision: 0 }],
])("a deletion of %d keys is remembered as %j", async (deleted, expected) => {
  respond(() => Response.json({ revision: 9, deleted }));
  await deletePrefix("p/", 7);
  expect(lastDeletion.get()).toEqual({ prefix: "p/", ...expected });
});
