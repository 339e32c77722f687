// `cairn ctl` reads a private copy of the store in a bucket.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { encodeLeaseGrantRequest, encodePutRequest } from "../../../src/api/index.ts";
import { ArchiveFixture } from "../../../src/archive/testing/archive-fixture.ts";
import { ArchivingMember } from "../../../src/archive/testing/archived-log.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { ENTRY_COMMAND } from "../../../src/base/entry-kind.ts";
import { executablePath } from "../../../src/client/embed/executable-path.ts";
import { startMember } from "../../../src/client/embed/index.ts";
import { CommandKind } from "../../../src/state/machine/index.ts";
import { commandOf } from "../../../src/state/machine/testing/machine-fixture.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { until } from "../../support/until.ts";
import { GcsStandIn } from "./gcs-stand-in.ts";
import { BUCKET } from "./s3-server.ts";

const bucket = new GcsStandIn();
let directory;
let writable;
let readOnly;

beforeAll(() => {
  const serve = (fetch) => Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch });
  writable = serve((request) => bucket.respond(request));
  readOnly = serve((request) =>
    request.method === "GET" ? bucket.respond(request) : new Response("", { status: 403 }),
  );
  process.env.STORAGE_EMULATOR_HOST = writable.url.origin;
  directory = mkdtempSync(`${tmpdir()}/ctl-`);
});
afterAll(async () => {
  delete process.env.STORAGE_EMULATOR_HOST;
  await Promise.all([writable.stop(true), readOnly.stop(true)]);
  rmSync(directory, { recursive: true });
});

async function cairn(line) {
  // Commands may run concurrently, so each has its own directory.
  const temporary = mkdtempSync(`${directory}/a, b-`);
  const env = {
    ...process.env,
    STORAGE_EMULATOR_HOST: readOnly.url.origin,
    TMPDIR: temporary,
    ETCDCTL_DIAL_TIMEOUT: `${WAIT_MS}ms`,
    ETCDCTL_COMMAND_TIMEOUT: `${WAIT_MS}ms`,
  };
  const options = { env, cwd: directory, stderr: "pipe" };
  const child = Bun.spawn([executablePath(), ...line.split(" ")], options);
  const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  const code = await child.exited;
  expect(readdirSync(temporary)).toEqual([]);
  return { code, output, errors };
}

const ctl = (name, line) => cairn(`ctl --endpoints gs://${BUCKET}/${name} ${line}`);
const start = (name, settings) => startMember({ archive: `gs://${BUCKET}/${name}`, ...settings });

test("a write and a missing store fail, and name the remedy", async () => {
  const [put, get] = await Promise.all([ctl("none", "put a 1"), ctl("none", "get a")]);
  expect(put).toMatchObject({ code: 128, errors: expect.stringContaining("through the program") });
  expect(get).toMatchObject({ code: 1, errors: expect.stringContaining("not contain a store") });
});

needs("linux").test("the command is the kernel's first victim before it reads", async () => {
  const scores = new Set();
  const fetch = (request) => {
    scores.add(readFileSync(`/proc/${child.pid}/oom_score_adj`, "utf8"));
    return bucket.respond(request);
  };
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  const env = { ...process.env, STORAGE_EMULATOR_HOST: server.url.origin };
  const command = [executablePath(), "ctl", `--endpoints=gs://${BUCKET}/none`, "get", "a"];
  const child = Bun.spawn(command, { env, stderr: "ignore" });
  await child.exited;
  expect([...scores]).toEqual(["1000\n"]);
});

test("a key that is past its TTL is still read, at the archived revision", async () => {
  const { log, store, clock } = new ArchiveFixture();
  // The simulated clock is years behind the real one.
  const grant = { ID: 7n, TTL: 60, start_ms: clock.wallMs() };
  const commands = [
    commandOf(CommandKind.deadlineGrant, 1, encodeLeaseGrantRequest, grant),
    commandOf(CommandKind.put, 2, encodePutRequest, { key: utf8("a"), lease: 7n }),
  ];
  for (const [at, data] of commands.entries())
    log.apply({ index: at + 1, term: 1, kind: ENTRY_COMMAND, data });
  Object.assign(new ArchivingMember(log), { isLeading: true, appliedIndex: commands.length });
  await log.advance(5000);
  for (const { name, bytes, modifiedMs } of await store.list("")) {
    const resource = { name: `old/${name}`, size: `${bytes}`, timeCreated: new Date(modifiedMs) };
    bucket.objects.set(resource.name, { bytes: await store.read(name), resource });
  }
  const { output, errors } = await ctl("old", "get a -w json");
  expect(errors).toContain("past their TTL");
  expect(JSON.parse(output)).toMatchObject({ header: { revision: 2 }, count: 1 });
});

long.describe("a bucket as an endpoint", () => {
  test("shows the latest write beside its owner, and checks logins", async () => {
    await using member = await start("live", { flags: { "bcrypt-cost": 4 } });
    const kv = member.connect();
    await kv.put("a", "1");
    expect(await ctl("live", "get a")).toEqual({ code: 0, output: "a\n1\n", errors: "" });
    await kv.etcd.userAdd({ name: "root", password: "secret" });
    await kv.etcd.userGrantRole({ user: "root", role: "root" });
    await kv.etcd.authEnable({});
    expect((await ctl("live", "get a")).errors).toContain("user name is empty");
    expect((await ctl("live", "get a --user root:no")).errors).toContain("authentication failed");
    expect((await ctl("live", "get a --user root:secret")).output).toBe("a\n1\n");
  });

  test("expires nothing, and warns of overdue keys and of a backup", async () => {
    const flags = { "archive-sync": false };
    await using member = await start("backup", { dataDir: `${directory}/backup`, flags });
    await member.connect().put("a", "1", { ttl: "5s" });
    const overdueMs = Date.now() + 6000;
    await member.stop();
    await until(() => Date.now() > overdueMs);
    const { output, errors } = await ctl("backup", "get a -w json");
    expect(JSON.parse(output)).toMatchObject({ header: { revision: 2 }, count: 1 });
    expect(errors).toMatch(/lacks any writes after revision 2.*past their TTL/s);
    expect((await ctl("backup", "export a")).output).toContain('"key":"a"');
    expect((await ctl("backup", "snapshot save copy.db")).code).toBe(0);
    expect((await cairn("util snapshot status copy.db -w json")).output).toContain('"revision":2');
  });

  test("rejects an encrypted archive", async () => {
    writeFileSync(`${directory}/key`, Buffer.alloc(32, 1).toString("base64"), { mode: 0o600 });
    const flags = { "archive-sync": false, "archive-key-file": `${directory}/key` };
    await using _ = await start("encrypted", { dataDir: `${directory}/encrypted`, flags });
    expect((await ctl("encrypted", "get a")).errors).toMatch(/is encrypted.*cairn util restore/);
  });
});
