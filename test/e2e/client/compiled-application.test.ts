// Applications that `bun build --compile` turns into one file with their member. The way in which the package embeds
// the member depends on Bun's bundler, so these tests matter most when Bun is upgraded.
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeMemberScript } from "../../../build/client/bun-entries.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { long, needs } from "../../support/marks.ts";
import { until } from "../../support/until.ts";
import { createProject, membersOf } from "../../support/user-project.ts";

const SCRIPT = "node_modules/cairn-kv/lib/bun/cairn.js";

let project;
let machine;

function build(name, source, ...flags) {
  if (source !== null) writeFileSync(join(project, name), source);
  const outfile = join(project, `${name}.out${flags.includes("--compile") ? "" : ".js"}`);
  const command = [process.execPath, "build", name, `--outfile=${outfile}`, ...flags];
  const { exitCode, stderr } = Bun.spawnSync(command, { cwd: project });
  expect(exitCode, String(stderr)).toBe(0);
  return outfile;
}

function run(path) {
  const { stdout, stderr } = Bun.spawnSync([path], { cwd: machine, env: {} });
  return `${stdout}${stderr}`;
}

long.describe("a compiled application", () => {
  beforeAll(async () => {
    project = await createProject();
    machine = realpathSync(mkdtempSync(join(tmpdir(), "cairn-machine-")));
    await writeMemberScript(join(project, "node_modules", "cairn-kv", "lib"));
  });
  afterAll(() => {
    for (const directory of [project, machine]) rmSync(directory, { recursive: true });
  });

  test.each([
    ["text", []],
    ["bytecode", ["--bytecode", "--format=esm", SCRIPT]],
  ])(
    "runs its members from %s without the package, and its own code only once",
    async (form, flags) => {
      for (const name of ["starts", "store"])
        rmSync(join(machine, name), { recursive: true, force: true });
      const source = `import { appendFileSync, rmSync } from "node:fs";
      import { open } from "cairn-kv";
      import { startMember } from "cairn-kv/member";
      appendFileSync(${JSON.stringify(join(machine, "starts"))}, "main ");
      await using member = await startMember();
      await using memory = await open(":memory:");
      await using kv = await open("store", { timeout: "1m" });
      for (const each of [member.connect(), memory, kv]) await each.increment("a");
      console.log("started");
      await process.stdin.toArray();
      console.log(await kv.increment("a"));`;
      const path = join(machine, "app");
      cpSync(build("app.ts", source, "--compile", ...flags), path);
      writeFileSync(join(machine, ".env"), "ETCD_NAME=other\n");
      writeFileSync(join(machine, "bunfig.toml"), 'preload = ["./preload.js"]');
      writeFileSync(
        join(machine, "preload.js"),
        'require("fs").appendFileSync("starts", "preload ");',
      );
      const child = Bun.spawn([path], { cwd: machine, env: {}, stdin: "pipe", stderr: "pipe" });
      const reader = child.stdout.getReader();
      const read = async () => new TextDecoder().decode((await reader.read()).value);
      expect(await read()).toBe("started\n");
      // A deployment removes the file, and the member must still restart.
      const [member] = membersOf(join(machine, "store"));
      if (process.platform === "linux") {
        rmSync(path);
        const environment = readFileSync(`/proc/${member}/environ`, "utf8");
        expect(environment.includes(SCRIPT)).toBe(form === "bytecode");
      }
      process.kill(member, "SIGKILL");
      child.stdin.end();
      expect([await read(), await child.exited], await child.stderr.text()).toEqual(["2\n", 0]);
      expect(readFileSync(join(machine, "starts"), "utf8")).toBe("preload main ");
      await until(() => membersOf(join(machine, "store")).length === 0);
    },
  );

  test("passes its preload on to its own restore, but not to a key command", () => {
    const command = `'${process.execPath}' --print 'Buffer.alloc(32, 7).toString("base64")'`;
    const source = `import { startMember } from "cairn-kv/member";
      const flags = { "archive-key-command": ${JSON.stringify(command)} };
      await using member = await startMember({ archive: "archive", dataDir: "archived", flags });
      const kv = member.connect({ timeout: "1m" });
      const { revision } = await kv.put("a", "1");
      await kv.etcd.compact({ revision: (await kv.put("a", "2")).revision });
      const words = ["--endpoints=" + member.url, "restore", "--at=" + revision, "--yes"];
      await Bun.$\`\${${JSON.stringify(cairnCommand("ctl"))}} \${words}\`.quiet();
      console.log("restored", String(await kv.get("a")));`;
    expect(run(build("keys.ts", source, "--compile"))).toStartWith("restored 1\n");
  });

  test("does not grow if it only connects", () => {
    const source =
      'import { connect, MemberError } from "cairn-kv"; console.log(connect, MemberError);';
    const bytes = statSync(build("client.ts", source, "--compile")).size;
    const emptyBytes = statSync(build("empty.ts", "console.log(1);", "--compile")).size;
    expect(bytes - emptyBytes).toBeLessThan(1_000_000);
  });

  const OPENS_A_STORE = `import { open } from "cairn-kv";
      await open(":memory:").then(() => console.log("opened"), (error) => console.log(error.message));`;

  test("that was bundled first needs the package directly beside its real path", () => {
    const bundle = build("bundled.ts", OPENS_A_STORE, "--target=bun", "--reject-unresolved");
    expect(statSync(bundle).size).toBeLessThan(1_000_000);
    const path = build("bundled.ts.out.js", null, "--compile");
    symlinkSync(path, join(machine, "link"));
    expect(run(join(machine, "link"))).toBe("opened\n");
    mkdirSync(join(project, "below"));
    cpSync(path, join(project, "below", "app"));
    expect(run(join(project, "below", "app"))).toStartWith("cannot find the package cairn-kv in");
  });

  needs("root").test("that was bundled first rejects the package of another user", () => {
    build("foreign.ts", OPENS_A_STORE, "--target=bun");
    const path = build("foreign.ts.out.js", null, "--compile");
    chownSync(join(project, "node_modules"), 1234, 1234);
    expect(run(path)).toContain("belongs to user 1234");
  });
});
