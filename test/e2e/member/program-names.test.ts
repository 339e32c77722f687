// The help, the version and the TTL flags under the name cairn, and under the names of etcd's programs.
import { afterAll, expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { CAIRN_VERSION } from "../../../src/base/version.ts";
import { FLAGS } from "../../../src/member/settings/index.ts";
import { cairnBinary, isAotUnderTest } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { memberFlags, removeServerDirectories, start } from "../../support/server-process.ts";

const { test } = long;

afterAll(removeServerDirectories);

const binary = cairnBinary();
const program = binary
  ? [binary]
  : [process.execPath, join(repositoryDirectory, "src/cli/main.ts")];

async function run(line) {
  const [argv0, ...args] = line.split(" ");
  const options = { argv0, env: { PATH: process.env.PATH }, stderr: "pipe", timeout: WAIT_MS };
  const child = Bun.spawn([...program, ...args], options);
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  return { code: await child.exited, stdout, stderr };
}

async function runOnTerminal(line) {
  const [argv0, ...args] = line.split(" ");
  let output = "";
  const closed = Promise.withResolvers();
  const terminal = { data: (_, bytes) => (output += Buffer.from(bytes)), exit: closed.resolve };
  Bun.spawn([...program, ...args], { argv0, terminal, timeout: WAIT_MS });
  await closed.promise;
  return output.replaceAll("\r", "");
}

test.each(["cairn", "cairn server", "cairn ctl"])(
  "%s --help begins with examples",
  async (name) => {
    const { stdout, stderr } = await run(`${name} --help`);
    expect(stderr).toBe("");
    expect(stdout.split("\n").slice(0, 6)).toContain("Examples:");
    expect(stdout).toContain("cairn ctl doctor");
  },
);

test("the server's help fits on a terminal, names only real flags, and has all flags in a pipe", async () => {
  const short = await runOnTerminal("cairn server --help");
  expect(short.split("\n").length).toBeLessThan(40);
  expect(short).toContain("/console");
  const named = Array.from(short.matchAll(/ --([a-z-]+)/g), ([, name]) => name);
  expect(named.filter((name) => !FLAGS.has(name))).toEqual(["help"]);
  const [cairn, etcd] = await Promise.all([run("cairn server -h"), run("etcd -h")]);
  expect(cairn.stdout).toEndWith(etcd.stdout);
  expect(etcd.stdout).toStartWith("Start:\n");
  expect(etcd.stderr).toStartWith("Usage:\n\n  etcd [flags]\n    Start an etcd server.\n");
});

test("config check --help prints the help instead of a check", async () => {
  const { code, stdout } = await run("cairn config check --help");
  expect([code, stdout.split("\n")[0]]).toEqual([0, "Usage:"]);
});

test("etcd's names keep their usage texts", async () => {
  expect((await run("etcd --nosuch")).stderr).toContain("\nUsage:\n\n  etcd [flags]\n");
  expect((await run("etcdctl --help")).stdout).not.toContain("Examples:");
});

long
  .needs({ "a build of this source": !process.env.CAIRN_BINARY || isAotUnderTest })
  .test("the help names the manual by a path that exists", async () => {
    const [, path] = /starts at (.*)\.$/m.exec((await run("cairn --help")).stdout);
    expect(existsSync(join(binary ? "/" : repositoryDirectory, path))).toBeTrue();
  });

test("cairn version shows the release, and a script finds etcd's lines where they were", async () => {
  const { stdout: etcd } = await run("etcd --version");
  const release = `cairn Version: ${CAIRN_VERSION}\n`;
  expect(etcd.trimEnd().split("\n")).toHaveLength(4);
  expect((await run("cairn version")).stdout).toBe(etcd + release);
  expect(await runOnTerminal("cairn version")).toBe(release + etcd);
});

test("every TTL can be a duration under the name cairn", async () => {
  const flags = [...(await memberFlags()), "--auth-token-ttl=10m"];
  await start(flags);
  const ctl = `cairn ctl --endpoints=${flags[1].split("=")[1]} --command-timeout=${WAIT_MS}ms`;
  for (const [ttl, seconds] of Object.entries({ 90: 90, "1d1m": 86460, "2500ms": 3 })) {
    expect((await run(`${ctl} lease grant ${ttl}`)).stdout).toContain(`TTL(${seconds}s)`);
  }
  expect(await run(`${ctl} lock L --ttl 10m true`)).toMatchObject({ code: 0 });
});

test.each([
  ["cairn ctl put k v --ttl 10", "missing unit; write 10s for seconds or 10m for minutes"],
  ["cairn ctl lock L --ttl 10sec", "a number of seconds or a duration, such as 90 or 15m"],
  ["cairn server grpc-proxy start --resolver-ttl -1m", "such as 90 or 15m"],
  ["etcdctl lock L --ttl 10s", 'strconv.ParseInt: parsing "10s": invalid syntax'],
  ["etcdctl get k --command-timeout 10", 'time: missing unit in duration "10"'],
])("%s is rejected", async (line, message) => {
  const { code, stdout, stderr } = await run(line);
  expect(code).not.toBe(0);
  expect(stdout + stderr).toContain(message);
});
