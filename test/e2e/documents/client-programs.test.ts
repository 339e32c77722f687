// The complete programs of docs/guides/client.md run as they stand, apart from the member's address and the time that they sleep.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CompactedError, connect } from "../../../src/client/public/index.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import {
  memberFlags,
  type Running,
  removeServerDirectories,
  start,
} from "../../support/server-process.ts";
import { until } from "../../support/until.ts";
import { FlakyProxy } from "../client/flaky-proxy.ts";

const page = readFileSync(join(repositoryDirectory, "docs", "guides", "client.md"), "utf8");
const client = join(repositoryDirectory, "src", "client", "public", "index.ts");

let member: Running;
let url: string;
beforeAll(async () => {
  const flags = await memberFlags();
  url = flags.find((flag) => flag.startsWith("--listen-client-urls="))!.split("=")[1]!;
  member = await start(flags);
});
afterAll(async () => {
  member.signal("SIGKILL");
  await member.ended;
  removeServerDirectories();
});

/** Saves the first program after the mention of its file name, and returns its path. */
function saveProgram(name: string): string {
  const [, program] = /^```ts\n(.*?)^```$/ms.exec(page.slice(page.indexOf(`\`${name}\``)))!;
  const path = join(member.directory, name);
  writeFileSync(
    path,
    program!
      .replace('"cairn-kv/client"', JSON.stringify(client))
      .replace("http://127.0.0.1:2379", url)
      // The work under the lock does not have to be long enough for a reader to watch it.
      .replace("sleep(5000", "sleep(0"),
  );
  return path;
}

async function run(path: string): Promise<string> {
  const child = Bun.spawn([process.execPath, path], { stdout: "pipe", stderr: "inherit" });
  const output = await child.stdout.text();
  expect(await child.exited).toBe(0);
  return output;
}

test("the first program writes and reads a key", async () => {
  expect(await run(saveProgram("hello.mts"))).toBe("hello\n");
});

test("one of five overlapping bookings succeeds, also after 200 earlier ones", async () => {
  await using kv = connect(url);
  const [code] = /^const book = .*?(?=^```)/ms.exec(page)!;
  const script = new Bun.Transpiler({ loader: "ts" }).transformSync(code);
  const book = new Function("kv", `${script}; return book;`)(kv);
  const hour = (count: number) => new Date(count * 3_600_000).toISOString();
  await Promise.all(Array.from({ length: 200 }, (_, i) => kv.put(`room/${hour(i)}`, hour(i + 1))));
  const results = await Promise.all([0, 1, 2, 3, 4].map((i) => book(hour(200 + i), hour(210 + i))));
  expect(results.filter(Boolean)).toHaveLength(1);
});

long.test("the serverless handler responds with the last values in an outage", async () => {
  const proxy = await FlakyProxy.start(url);
  await using kv = connect(proxy.url, { timeout: "1d" });
  await kv.put("flags/checkout", "on");
  const flags = await kv.view(["flags"], { maxAge: "1s", onError() {} });
  const [code] = /^async function handler.*?(?=^```)/ms.exec(page)!;
  const handler = new Function("flags", `return ${code}`)(flags);
  proxy.isDown = true;
  proxy.cut();
  await until(() => flags.stale);
  expect(await (await handler()).json()).toBe("on");
  const opening = kv.view(["flags"], { timeout: "1d" });
  proxy.isDown = false;
  expect((await opening).get(["checkout"])).toBe("on");
  proxy.stop();
});

test("the lock program waits for the holder, gets a larger token, and releases the lock", async () => {
  await using kv = connect(url);
  const held = await kv.lock("locks/daily");
  const contenders = kv.watch("locks/daily/", { after: held.token });
  const output = run(saveProgram("lock.mts"));
  const { value: queued } = await contenders.next();
  await held.release();
  expect(await output).toContain(`token ${queued!.entry.created}\nreleased the lock\n`);
  expect(await kv.count("locks/daily/")).toBe(0);
});

test("the resumed watch catches up after a compaction, and then follows new changes", async () => {
  await using kv = connect(url);
  await kv.put("shipping/seen", { json: 1 });
  await kv.put("orders/missed", "water");
  const { revision } = await kv.put("orders/missed", "tea");
  await kv.etcd.compact({ revision });
  const [code] = /^let after = .*?(?=^```)/ms.exec(page)!;
  const script = new Bun.Transpiler({ loader: "ts" }).transformSync(code);
  const handled = [];
  const handle = async ({ entry }) => {
    handled.push(entry.key);
    if (entry.key === "orders/new") throw new Error("finished");
    await kv.put("orders/new", "coffee");
  };
  const AsyncFunction = (async () => {}).constructor;
  const program = new AsyncFunction("kv", "handle", "CompactedError", script);
  await expect(program(kv, handle, CompactedError)).rejects.toThrow("finished");
  expect(handled).toEqual(["orders/missed", "orders/new"]);
  expect((await kv.get("shipping/seen")).json()).toBe(revision);
});
