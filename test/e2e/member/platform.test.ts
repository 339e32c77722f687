// Tests what depends on the operating system: the lock on the data directory, syncs, and renames
// over open files. CAIRN_PLATFORM_COMMAND runs them on the executable of another platform, such as
// "wine dist/cairn-windows-amd64.exe". See docs/internals/testing.md.

import { afterAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { cairnBinary, cairnCommand, isAotUnderTest } from "../../support/cairn-command.ts";
import { freePort } from "../../support/cluster/ports.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { MemberProcess } from "../../support/member-process.ts";
import { runProgram } from "../../support/run-program.ts";
import { newDirectory, removeServerDirectories } from "../../support/server-process.ts";

const { test } = long;

const EMULATED = process.env.CAIRN_PLATFORM_COMMAND?.split(" ");
const READY = "ready to serve client requests";
const WAITING = "waiting for another process to release the db file";

const commandOf = (role) => (EMULATED === undefined ? cairnCommand(role) : [...EMULATED, role]);
const running = [];

afterAll(() => Promise.all(running.splice(0).map((member) => member.kill())));
afterAll(removeServerDirectories);

async function startMember(dataDirectory, flags = [], environment = {}, launcher = []) {
  const url = `http://127.0.0.1:${await freePort()}`;
  const member = new MemberProcess({
    command: [
      ...launcher,
      ...commandOf("server"),
      dataDirectory === null ? "--in-memory" : `--data-dir=${dataDirectory}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
      ...flags,
    ],
    directory: process.cwd(),
    logPath: join(newDirectory(), "server.log"),
    environment: { ...process.env, ...environment },
  });
  running.push(member);
  return Object.assign(member, {
    url,
    logs: (...texts) => member.waitForLog(new RegExp(texts.join("|"))),
    serves: () => member.waitForLog(/serving client traffic/),
    async put(key) {
      expect((await fetch(`${url}/kv/${key}`, { method: "PUT", body: key })).ok).toBe(true);
    },
    get: async (key) => (await fetch(`${url}/kv/${key}`)).text(),
  });
}

async function succeed(role, ...words) {
  const cmd = [...commandOf(role), ...words];
  const ended = await runProgram({ cmd, environment: process.env, limitMs: WAIT_MS });
  expect(ended).toMatchObject({ code: 0 });
}

test.concurrent("a second member waits for the data directory, and has every write after the first is killed", async () => {
  const data = join(newDirectory(), "new", "data");
  const first = await startMember(data);
  await first.serves();
  await first.put("before");
  const second = await startMember(data);
  await second.logs(WAITING, READY);
  await first.put("meanwhile");
  expect(second.log()).not.toContain(READY);
  await first.kill();
  await second.serves();
  expect([await second.get("before"), await second.get("meanwhile")]).toEqual([
    "before",
    "meanwhile",
  ]);
});

test.concurrent("a second member leaves the archive alone while the first has the data directory", async () => {
  const directory = newDirectory();
  const keys = join(directory, "keys");
  writeFileSync(keys, Buffer.alloc(32, "key").toString("base64"));
  const flags = [
    `--archive=file://${directory}/archive`,
    `--archive-key-file=${keys}`,
    "--archive-sync",
  ];
  const first = await startMember(join(directory, "data"), flags);
  await first.serves();
  await first.put("archived");
  const second = await startMember(join(directory, "data"), flags);
  await second.logs(WAITING, READY);
  // A member logs this line when it opens the archive.
  expect(first.log()).toContain("encrypting the archive");
  expect(second.log()).not.toContain("encrypting the archive");
  await second.kill();
  await first.kill();
  const restored = await startMember(join(directory, "empty"), flags);
  await restored.serves();
  expect(await restored.get("archived")).toBe("archived");
});

test.concurrent("a snapshot is saved, restored and served", async () => {
  const directory = newDirectory();
  const snapshot = join(directory, "snapshot.db");
  const first = await startMember(join(directory, "data"));
  await first.serves();
  await first.put("saved");
  await succeed("ctl", `--endpoints=${first.url}`, "snapshot", "save", snapshot);
  await succeed("util", "snapshot", "restore", snapshot, `--data-dir=${directory}/restored`);
  const restored = await startMember(join(directory, "restored"));
  await restored.serves();
  expect(await restored.get("saved")).toBe("saved");
});

async function checkFacts(launcher) {
  const member = await startMember(newDirectory(), ["--compact-when-full"], {}, launcher);
  await member.serves();
  const read = (path) => fetch(`${member.url}${path}`).then((response) => response.text());
  expect(JSON.parse(await read("/debug/vars")).file_descriptor_limit).not.toBe(0);
  const metrics = await read("/metrics");
  expect(metrics).toMatch(/^process_start_time_seconds [1-9]/m);
  expect(metrics).not.toMatch(/^(process_\w+_fds|os_fd_\w+|go_threads) (0|NaN|undefined)$/m);
  const cmd = [...commandOf("ctl"), `--endpoints=${member.url}`, "--command-timeout=2m", "doctor"];
  const { stdout } = await runProgram({ cmd, environment: process.env, limitMs: WAIT_MS });
  // A slow machine may cause other findings.
  expect(stdout).toMatch(/^(All is well|RISK|NOTE)/m);
  expect(stdout).not.toMatch(/was not checked|file descriptors/);
}

test.concurrent("doctor checks a member with the facts that this system provides", () =>
  checkFacts([]));

long
  .needs("linux", "root", "unshare")
  .test.concurrent("doctor checks a member whose facts in /proc are empty", () => {
    const hide =
      'for name in limits status cgroup mountinfo; do mount --bind /dev/null /proc/$$/$name; done; exec "$@"';
    return checkFacts(["unshare", "--mount", "sh", "-ec", hide, "sh"]);
  });

test.concurrent("the log is created in an empty directory that already exists", async () => {
  const flags = [`--wal-dir=${newDirectory()}`];
  const member = await startMember(newDirectory(), flags);
  await member.serves();
  await member.put("key");
});

// Wine 10 cannot rename over an open file, although Windows can.
const isWine = EMULATED?.[0]?.includes("wine") ?? false;

long
  .needs({ "a system other than Wine": !isWine })
  .test.concurrent(
    "a defragmentation replaces the database file while it holds the lock",
    async () => {
      const data = newDirectory();
      const first = await startMember(data);
      await first.serves();
      await first.put("kept");
      await first.kill();
      await succeed("util", "defrag", `--data-dir=${data}`);
      const second = await startMember(data);
      await second.serves();
      expect(await second.get("kept")).toBe("kept");
    },
  );

// The limit on private mappings stands in for the commit limit, which belongs to the whole machine.
long
  .needs("linux", "root", "unshare", { "the executable": cairnBinary() !== null })
  .test.concurrent(
    "a member and a command that locks its files start under strict overcommit with 1 GiB",
    async () => {
      const [files, data] = [newDirectory(), newDirectory()];
      const strict = `echo 2 >${files}/mode
      sed 's/^CommitLimit.*/CommitLimit: 1048576 kB/' /proc/meminfo >${files}/meminfo
      mount --bind ${files}/mode /proc/sys/vm/overcommit_memory
      mount --bind ${files}/meminfo /proc/meminfo
      ulimit -d 1048576
      exec "$@"`;
      const launcher = ["unshare", "--mount", "sh", "-ec", strict, "sh"];
      const member = await startMember(data, [], {}, launcher);
      await member.serves();
      await member.put("key");
      await member.kill();
      const cmd = [...launcher, ...commandOf("util"), "defrag", `--data-dir=${data}`];
      const ended = await runProgram({ cmd, environment: process.env, limitMs: WAIT_MS });
      expect(ended).toMatchObject({ code: 0 });
    },
  );

const withPreload = long.needs("a Linux kernel", "cc", {
  "a native executable": EMULATED === undefined,
});

/** Compiles C functions that replace those of the C library, and returns the environment for that. */
function preloading(source) {
  const directory = newDirectory();
  writeFileSync(join(directory, "shim.c"), source);
  const compiled = Bun.spawnSync(["cc", "-shared", "-fPIC", "-o", "shim.so", "shim.c", "-ldl"], {
    cwd: directory,
  });
  expect(compiled.stderr.toString()).toBe("");
  return { LD_PRELOAD: join(directory, "shim.so") };
}

withPreload.test("a member names executable memory if it may not have any", async () => {
  // This is PR_SET_MDWE, which systemd uses. Kernels before 6.3 lack it, so the runtime is also told directly.
  const environment = preloading(`
    #include <sys/prctl.h>
    __attribute__((constructor)) static void deny(void) { prctl(65, 1, 0, 0, 0); }`);
  const member = await startMember(newDirectory(), [], { ...environment, BUN_JSC_useJIT: "0" });
  if (isAotUnderTest) {
    await member.serves();
    await member.put("key");
    return;
  }
  await member.logs("requires executable memory", READY);
  expect(member.log()).not.toContain("file system that supports locks");
  expect(await member.exited).toBe(1);
});

withPreload.test("without the C library, only a member in memory starts", async () => {
  const environment = preloading(`
    #define _GNU_SOURCE
    #include <dlfcn.h>
    #include <string.h>
    void *dlopen(const char *name, int flags) {
      void *(*next)(const char *, int) = dlsym(RTLD_NEXT, "dlopen");
      return next(name && strstr(name, "libc.") ? "/missing" : name, flags);
    }`);
  const onDisk = await startMember(newDirectory(), [], environment);
  await onDisk.logs("cannot lock the data directory", READY);
  expect(onDisk.log()).toContain("the C library cannot be loaded");
  expect(await onDisk.exited).toBe(1);
  const inMemory = await startMember(null, [], environment);
  await inMemory.serves();
  await inMemory.put("key");
});
