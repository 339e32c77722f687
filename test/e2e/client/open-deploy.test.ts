// Deploys without downtime: programs with other settings or versions overlap on one directory.
import { afterAll, expect } from "bun:test";
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { CAIRN_VERSION, PREVIOUS_VERSION } from "../../../src/base/version.ts";
import { DrivenProgram } from "../../support/driven-program.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { hasLongTests, long } from "../../support/marks.ts";
import { PREVIOUS_RELEASE } from "../../support/releases.ts";
import { PROC } from "../../support/requirements.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { createProject, membersOf } from "../../support/user-project.ts";
import { S3StandIn } from "../archive/s3-stand-in.ts";
import { releasedProject, renumberedProject } from "./other-builds.ts";

const archive = "s3://bucket/backup";
const NEXT_VERSION = "99.0.0";
const TRAFFIC = JSON.stringify(`${import.meta.dir}/deploy-traffic.mjs`);

const project = hasLongTests ? await createProject() : null;
const previous = hasLongTests ? await releasedProject(PREVIOUS_RELEASE) : null;
let nextBuild;
const nextProject = () => (nextBuild ??= renumberedProject(NEXT_VERSION));
afterAll(async () => {
  for (const each of [project, previous, await nextBuild])
    if (each) rmSync(each, { recursive: true });
});

class Machine {
  #running = new AsyncDisposableStack();
  folder = mkdtempSync(`${project}/machine-`);
  store = `${this.folder}/store`;
  bucket = this.#running.use(new S3StandIn());
  /** The access keys that the bucket accepts. */
  keys = new Set(["old", "new"]);
  isDown = false;

  constructor() {
    this.bucket.onRequest = (_, { headers }) => {
      if (this.isDown) return new Response("", { status: 503 });
      if (this.keys.has(/Credential=(\w+)/.exec(headers.get("authorization"))[1])) return;
      return new Response("<Error><Code>InvalidAccessKeyId</Code></Error>", { status: 403 });
    };
    this.#running.defer(() => until(() => membersOf(this.store).length === 0));
  }

  open(options = {}, { key = "old", from = project } = {}) {
    const program = new DrivenProgram(from, { ...this.bucket.environment, AWS_ACCESS_KEY_ID: key });
    return this.#running.use(program).open(this.store, { timeout: WAIT_MS, ...options });
  }

  /** Starts a program with traffic. Its method `end` expects that the traffic has met no fault. */
  async serve(options, how) {
    const program = await this.open(options, how);
    const words = [crypto.randomUUID(), this.folder].map((each) => JSON.stringify(each));
    await program.run(
      `{ globalThis.stop = await (await import(${TRAFFIC})).startTraffic(kv, ${words}); }`,
    );
    const end = async () => {
      expect(await program.run("stop()")).toEqual([]);
      await exit(program);
    };
    return Object.assign(program, { end });
  }

  /** Returns a file of /proc for the member, or "" while there is not exactly one. */
  memberFile(name, read = (path) => readFileSync(path, "latin1")) {
    const members = membersOf(this.store);
    try {
      return members.length === 1 ? read(`${PROC}/${members[0]}/${name}`) : "";
    } catch {
      return "";
    }
  }

  untilMemberHasKey(key) {
    return until(() => this.memberFile("environ").includes(`AWS_ACCESS_KEY_ID=${key}\0`));
  }

  untilMemberIsFrom(from) {
    const own = realpathSync(`${from}/node_modules/cairn-kv/lib/cairn`);
    return until(() => this.memberFile("exe", realpathSync) === own);
  }

  /** Writes a key, and waits until an archive has it. */
  async expectBackups(program, url = archive) {
    const key = crypto.randomUUID();
    await program.run(`{ await kv.put("${key}", ""); }`);
    const cmd = [`${project}/node_modules/cairn-kv/lib/cairn`, "ctl", `--endpoints=${url}`];
    const environment = { ...this.bucket.environment, AWS_ACCESS_KEY_ID: "new" };
    const get = () => runProgram({ cmd: [...cmd, "get", key], environment, limitMs: WAIT_MS });
    await until(async () => (await get()).stdout.includes(key));
  }

  [Symbol.asyncDispose]() {
    return this.#running.disposeAsync();
  }
}

async function exit(program) {
  await program.run("kv.close()");
  await program.attempt("process.exit()");
}

const RETENTION = `(await kv.etcd.settingList()).settings.find(({ name }) => name.endsWith("retention")).value`;

long.needs("linux").describe("a deploy", () => {
  const test = long.test.concurrent;

  test.each([false, true])("applies a new key (signal to the member: %p)", async (isSignaled) => {
    await using machine = new Machine();
    const old = await machine.serve({ archive });
    const members = membersOf(machine.store);
    await exit(await machine.open({ archive }, { key: "script" }));
    const current = await machine.serve({ archive, history: "1h" }, { key: "new" });
    if (!isSignaled) await machine.open({ archive, history: "1h" }, { key: "worker" });
    expect([membersOf(machine.store), await current.run(RETENTION)]).toEqual([members, ""]);
    machine.keys.delete("old");
    // PM2 and systemd signal all processes of the old instance.
    if (isSignaled) process.kill(members[0], "SIGTERM");
    await old.end();
    await machine.untilMemberHasKey("new");
    await machine.expectBackups(current);
    await until(async () => (await current.run(RETENTION)) === "1h");
    await current.end();
    expect(current.errors).not.toContain("has exited");
  });

  test("adds an archive and moves its key file, and fails with a wrong one", async () => {
    await using machine = new Machine();
    const withKey = (name, letter) => {
      writeFileSync(`${machine.folder}/${name}`, `${btoa(letter.repeat(32))}\n`, { mode: 0o600 });
      return { archive, archiveKeyFile: `${machine.folder}/${name}` };
    };
    const old = await machine.serve();
    await expect(machine.open({ archive }, { key: "wrong" })).rejects.toThrow(/access key/i);
    await machine.open(withKey("first", "a"));
    const current = await machine.serve(withKey("moved", "a"));
    expect(machine.memberFile("cmdline")).toContain("/moved");
    await expect(machine.open(withKey("wrong", "b"))).rejects.toThrow(/key/);
    await old.end();
    await current.end();
  });

  test.each(["", "a"])("that adds a key to %p is aborted", async (letters) => {
    await using machine = new Machine();
    const withKeys = (letters) => {
      if (letters === "") return { archive };
      const archiveKeyFile = `${machine.folder}/keys-${letters}`;
      const lines = [...letters].map((letter) => `${btoa(letter.repeat(32))}\n`);
      writeFileSync(archiveKeyFile, lines.join(""), { mode: 0o600 });
      return { archive, archiveKeyFile };
    };
    const old = await machine.serve(withKeys(letters));
    const aborted = await machine.open(withKeys(`${letters}b`));
    const members = membersOf(machine.store);
    await exit(aborted);
    await until(() => /earlier program: .*archiveKeyFile/.test(old.errors));
    await expect(machine.open(withKeys(letters))).rejects.toThrow("archiveKeyFile");
    expect(membersOf(machine.store)).toEqual(members);
    await old.end();
  });

  test("with a mistyped archive warns, and is rolled back", async () => {
    await using machine = new Machine();
    const old = await machine.serve({ archive });
    await machine.expectBackups(old);
    const typo = await machine.open({ archive: "s3://bucket/bakcup" });
    await machine.expectBackups(typo, "s3://bucket/bakcup");
    expect(typo.errors).toContain("the previous archive gets no more writes");
    await machine.expectBackups(await machine.open({ archive }));
    await old.end();
  });

  test("of another version applies, and so does its rollback", async () => {
    const next = await nextProject();
    await using machine = new Machine();
    const old = await machine.serve({ archive });
    const upgraded = await machine.serve({ archive }, { from: next });
    await machine.untilMemberIsFrom(next);
    await old.end();
    const members = membersOf(machine.store);
    const back = await machine.serve({ archive });
    expect(membersOf(machine.store)).toEqual(members);
    await upgraded.end();
    await machine.untilMemberIsFrom(project);
    await machine.expectBackups(back);
    await back.end();
  });

  test("keeps the member while the bucket is down", async () => {
    const next = await nextProject();
    await using machine = new Machine();
    const old = await machine.serve({ archive });
    const members = membersOf(machine.store);
    machine.isDown = true;
    const upgraded = await machine.serve({ archive }, { from: next });
    expect(upgraded.errors).toContain("keeps the settings of an earlier program");
    await expect(machine.open({ archive: `${archive}-2` })).rejects.toThrow("unavailable");
    expect(membersOf(machine.store)).toEqual(members);
    machine.isDown = false;
    await old.end();
    await upgraded.end();
  });

  // That release neither makes way nor uses a member of another version.
  long.needs(`commit ${PREVIOUS_RELEASE}`).test.concurrent.each([
    ["from", previous, project, /cannot make way, so stop its programs first/],
    ["to", project, previous, new RegExp(`cairn-kv ${CAIRN_VERSION}.* has it open`)],
  ])(`%s ${PREVIOUS_VERSION} needs a stop, and says so`, async (_, first, second, error) => {
    await using machine = new Machine();
    const old = await machine.serve({ archive }, { from: first });
    await old.run('{ await kv.put("a", "1"); }');
    await expect(machine.open({ archive }, { from: second })).rejects.toThrow(error);
    await old.end();
    const current = await machine.open({ archive }, { from: second });
    expect(await current.run('String(await kv.get("a"))')).toBe("1");
    await machine.expectBackups(current);
    await exit(current);
  });
});
