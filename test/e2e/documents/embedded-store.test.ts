// The guides to embedding and Lambda show what their commands print, and their server runs as it stands.
import { afterEach, beforeEach, expect } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { startMember } from "../../../src/client/embed/index.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { createProject, RUNTIME } from "../../support/user-project.ts";
import { failureOf, StoreSite } from "../client/store-site.ts";
import { blocksIn, commandBlocksOf } from "./command-blocks.ts";
import { comparableOutput, isShownAs } from "./comparable-output.ts";
import { RESTORE_VARIES } from "./page-steps.ts";

const GUIDE = "docs/guides/embedding.md";
const LAMBDA = "docs/guides/lambda.md";
/** A restore takes its revision from the clock, and the size of a store depends on its commits. */
const VARIES = [/\d{10,}/g, ...RESTORE_VARIES, /^reading the archived.*$/gm, /\d+ B checked/g];

let site;
beforeEach(() => {
  site = new StoreSite();
});
afterEach(() => site[Symbol.asyncDispose]());

/** Runs the first command of a page that contains `words`. `own` replaces words that stand for something of the reader's. */
async function expectShownOutput(page, words, own = {}) {
  const { text, output } = commandBlocksOf(page).find((block) => block.text.includes(words));
  let line = text.replace("node_modules/.bin/cairn ", "").replace('""', "");
  for (const [word, value] of Object.entries(own)) line = line.replace(word, value);
  const printed = await site.cairn(line, { ETCDCTL_COMMAND_TIMEOUT: "2m" });
  const [actual, shown] = [printed, `${output}\nexit 0`].map((each) =>
    comparableOutput(each, VARIES),
  );
  expect(isShownAs(actual, shown) ? shown : actual, printed).toBe(shown);
}

/** Returns the revision before the damage. */
async function damageUsers(kv) {
  await kv.put("users/ann", "Ann Lee");
  await kv.put("users/bob", "Bob Ray");
  const { revision } = await kv.put("users/eve", "Eve Fox");
  await kv.put("users/ann", "undefined");
  await kv.delete("users/bob");
  return revision;
}

long.test("a directory goes back", async () => {
  await using kv = await site.open("store", { archive: "s3://bucket/backup" });
  const own = { "10m": await damageUsers(kv) };
  await expectShownOutput(GUIDE, "--at 10m --yes", own);
});

long.test("a directory is moved, and is replaced after its loss", async () => {
  {
    await using kv = await site.open("store", { archive: "s3://bucket/backup" });
    await damageUsers(kv);
  }
  for (const words of ["snapshot save", "--snapshot", '"" keys.ndjson'])
    await expectShownOutput(GUIDE, words);
  await using cluster = await startMember();
  await expectShownOutput(GUIDE, " import keys", { "https://db.example:2379": cluster.url });
  rmSync(site.locate("store"), { recursive: true });
  await expectShownOutput(GUIDE, "--from");
});

long.test("a directory takes its archive back, and keeps the writes of both sides", async () => {
  const archive = "s3://bucket/backup";
  await site.write("store", { archive }, { both: "1" });
  await site.write("store", { archive: "none" }, { both: "own", own: "unarchived" });
  await site.write("laptop", { archive, archiveTakeover: true }, { both: "other", other: "2" });
  expect(await failureOf(site.open("store", { archive }))).toMatch(
    /continued without.*archive back/,
  );
  const script = blocksIn("sh", GUIDE).find((block) => block.includes("own.ndjson"));
  const { code, stderr } = await runProgram({
    cmd: ["sh", "-ec", script.replaceAll("node_modules/.bin", `${repositoryDirectory}/dist`)],
    cwd: site.directory,
    environment: {
      ...site.bucket.environment,
      ETCDCTL_COMMAND_TIMEOUT: "2m",
      PATH: process.env.PATH,
    },
    limitMs: WAIT_MS,
  });
  expect(code, stderr).toBe(0);
  expect(await site.write("store", { archive })).toBe("both=other,other=2,own=unarchived");
  const saved = (name) => readFileSync(site.locate(`${name}.ndjson`), "utf8");
  expect(saved("own")).toContain('"key":"both","value":"own"');
  expect(saved("archived")).toContain('"key":"both","value":"other"');
  expect(await site.ctl(archive, "get own")).toContain("unarchived");
});

long.test("a shared bucket is backed up, goes back, grows and moves", async () => {
  await using kv = await site.open("s3://bucket/store", { shared: true });
  const own = { "10m": await damageUsers(kv) };
  for (const words of ["verify", " export ", "--at 10m", "config set", " import "]) {
    await expectShownOutput(LAMBDA, words, own);
  }
});

long.test("a new server takes the store over with its first real request", async () => {
  const project = await createProject();
  const code = blocksIn("ts", GUIDE).find((block) => block.includes("createServer"));
  writeFileSync(`${project}/server.mts`, code);
  await using old = await site.open("s3://bucket/store");
  await old.put("flags/greeting", "first");
  const port = await freePort();
  const env = { ...process.env, PORT: String(port), HOST: "127.0.0.1" };
  await using _server = Bun.spawn([RUNTIME, "server.mts"], { cwd: project, env });
  const get = (path) => fetch(`http://127.0.0.1:${port}${path}`).catch(() => null);
  await until(async () => (await get("/health"))?.ok === true);
  await old.put("flags/greeting", "second");
  await until(async () => (await (await get("/")).text()) === "second");
  await expect(old.put("late", "", { timeout: "1s" })).rejects.toThrow();
  const leaders = () => site.ctl("s3://bucket/store", "get --prefix elections/cron");
  await until(async () => (await leaders()).includes("\nme\n"));
  rmSync(project, { recursive: true });
});
