// Which earlier revisions the console takes for readable, in the cluster and in the archive.
import { expect, spyOn, test } from "bun:test";

// The page reads its address while its modules load.
globalThis.location = { search: "", pathname: "/console" };
const modules = Promise.all([import("./keys.ts"), import("./archive.ts"), import("./past.ts")]);
const [{ readableRevision }, { contains }, { changesSince }] = await modules.finally(() => {
  delete globalThis.location;
});

test.each([
  [10, [], 10],
  [5, [{ type: "put", revision: 5 }], 10],
  [5, [{ type: "put", revision: 6 }], "gone"],
  [5, [{ type: "delete", revision: 5 }], "gone"],
  [5, [], "gone"],
])("revision %d, after a compaction at 10 that kept %j, is read at %p", async (...row) => {
  const [revision, entries, expected] = row;
  using _ = spyOn(globalThis, "fetch").mockImplementation(async () =>
    Response.json({ compacted: 10, entries }),
  );
  const readable = readableRevision("k", revision);
  if (expected === "gone") await expect(readable).rejects.toThrow("is gone");
  else expect(await readable).toBe(expected);
});

test.each([
  [1, false, false],
  [2, true, true],
  [4, true, true],
  [5, false, true],
])("point %d is in the range from 2 to 4: %p, and in an open one: %p", (point, ...expected) => {
  const mark = (revision) => ({ revision, time: new Date(revision * 1000).toISOString() });
  for (const at of Object.values(mark(point))) {
    expect([mark(4), null].map((to) => contains({ from: mark(2), to }, at))).toEqual(expected);
  }
});

test.each(["earlier", "current"])("keys are not compared if the %s list is cut", async (cut) => {
  // A member also ends a page at a number of bytes, so a short one can be incomplete.
  using _ = spyOn(globalThis, "fetch").mockImplementation(async (url) => {
    const isCut = url.includes("revision=") === (cut === "earlier");
    const entries = (isCut ? ["a"] : ["a", "b"]).map((key) => ({ key, revision: 2 }));
    return Response.json({ entries, next: isCut ? "/kv/?list=json&after=a" : undefined });
  });
  await expect(changesSince("", 5)).rejects.toThrow("cannot compare");
});
