// The code of docs/guides/application-data.md runs as it stands.
import { expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { open } from "../../../src/client/embed/main.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { createProject } from "../../support/user-project.ts";
import { blocksIn } from "./command-blocks.ts";

const [INDEX, SCHEMA, SESSIONS, EXPIRY] = blocksIn("ts", "docs/guides/application-data.md");
const AsyncFunction = (async () => {}).constructor;

/** Runs a block, and returns the values of the names that it declares. */
function run(block, kv, names = "") {
  const script = new Bun.Transpiler({ loader: "ts" }).transformSync(block);
  return new AsyncFunction("kv", `${script}; return { ${names} };`)(kv);
}

const openStore = () => open(":memory:", { timeout: WAIT_MS });
const keysOf = (kv, prefix) => Array.fromAsync(kv.list(prefix), ({ parts }) => parts.at(-1));

test("an address belongs to one user, until that user changes it", async () => {
  await using kv = await openStore();
  const { setEmail } = await run(INDEX, kv, "setEmail");
  const ids = ["a", "b", "c", "d"];
  const results = await Promise.all(ids.map((id) => setEmail(id, "Ann@example.com")));
  const owner = ids[results.indexOf(true)];
  expect(await keysOf(kv, ["users"])).toEqual([owner]);
  expect(await setEmail(owner, "ann@example.com")).toBe(true);
  expect(await setEmail("e", "ann@example.com")).toBe(false);
  expect(await setEmail(owner, "lee@example.com")).toBe(true);
  expect(await keysOf(kv, ["emails"])).toEqual(["lee@example.com"]);
});

long.test("a conversion keeps the edits and deletions that race with it", async () => {
  await using kv = await openStore();
  const ids = Array.from({ length: 1200 }, (_, id) => id);
  const old = { json: { name: "Ann Lee", age: 7 } };
  await kv.putMany(ids.map((id) => [["users", id], old, id === 2 ? { ttl: "1h" } : {}]));
  // Another program changes every third record between its read and the first commit.
  const racing = {
    list: (...words) => kv.list(...words),
    transaction: (work) =>
      kv.transaction(async (t) => {
        const put = t.put.bind(t);
        let written;
        t.put = (key, ...rest) => {
          written = key;
          put(key, ...rest);
        };
        await work(t);
        const id = written && (await kv.get(written)).parts[1];
        if (id % 6 === 0) await kv.delete(written);
        if (id % 6 === 3) await kv.put(written, { json: { names: ["Edited"] } });
      }),
  };
  await run(SCHEMA, racing);
  const expected = ids
    .filter((id) => id % 6 !== 0)
    .map((id) => (id % 6 === 3 ? { names: ["Edited"] } : { age: 7, names: ["Ann", "Lee"] }));
  expect(await Array.fromAsync(kv.list(["users"]), (entry) => entry.json())).toEqual(expected);
  expect((await kv.get(["users", 2])).expiresAt).toBeDate();
});

test("a session and its index outlive their client, and are refreshed together", async () => {
  await using kv = await openStore();
  const first = await openStore();
  const token = await (await run(SESSIONS, first, "logIn")).logIn("ann");
  await first.close();
  const { userOf, logOutEverywhere } = await run(SESSIONS, kv, "userOf, logOutEverywhere");
  const keys = [
    ["sessions", token],
    ["user-sessions", "ann", token],
  ];
  const refreshedMs = Date.now();
  expect(await userOf(token)).toBe("ann");
  for (const { expiresAt } of await kv.getMany(keys))
    expect(Number(expiresAt)).toBeGreaterThanOrEqual(refreshedMs + 1_800_000);
  await logOutEverywhere("ann");
  expect([await userOf(token), await kv.count("")]).toEqual([undefined, 0]);
});

test("a session that its user's list lacks is not valid", async () => {
  await using kv = await openStore();
  const { logIn, userOf } = await run(SESSIONS, kv, "logIn, userOf");
  const token = await logIn("ann");
  await kv.delete(["user-sessions", "ann", token]);
  expect(await userOf(token)).toBeUndefined();
});

long.needs("node").test("the test of expiry passes", async () => {
  const project = await createProject();
  writeFileSync(`${project}/expiry.test.mts`, EXPIRY);
  const child = Bun.spawn(["node", "--test"], { cwd: project });
  const output = await child.stdout.text();
  rmSync(project, { recursive: true });
  expect([await child.exited, output]).toEqual([0, expect.stringContaining("pass 1")]);
});
