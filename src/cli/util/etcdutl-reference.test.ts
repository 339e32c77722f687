// Runs this etcdutl and the real one on the same files: snapshots of a real etcd and the database
// of a stopped one.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { OUTPUT_OF_REFERENCE } from "../../../test/support/cairn-command.ts";
import { TEST_MS } from "../../../test/support/limits.ts";
import { needs } from "../../../test/support/marks.ts";
import { referenceProgram } from "../../../test/support/reference.ts";
import { type Member, startMember } from "../../../test/support/reference-etcd.ts";
import { utf8 } from "../../base/bytes.ts";
import { Client } from "../../client/index.ts";
import { BunClock, BunDisk } from "../../io/bun/index.ts";
import { normalOutput } from "../ctl/testing/normal-output.ts";
import { runUtility } from "./run-utility.ts";

interface Outcome {
  readonly stdout: string;
  readonly stderr: string;
  readonly code: number | null;
}

async function ours(...args: readonly string[]): Promise<Outcome> {
  let stdout = "";
  let stderr = "";
  const io = {
    stdin: (async function* () {})(),
    stdout: { write: (data: string | Uint8Array) => (stdout += data) },
    stderr: { write: (data: string | Uint8Array) => (stderr += data) },
  };
  const code = await runUtility([OUTPUT_OF_REFERENCE, ...args], {}, io, new BunDisk());
  return { stdout: normalOutput(stdout), stderr: normalOutput(stderr), code };
}

function theirs(...args: readonly string[]): Outcome {
  const { stdout, stderr, status } = spawnSync(referenceProgram("etcdutl"), args, {
    encoding: "utf8",
  });
  return { stdout: normalOutput(stdout), stderr: normalOutput(stderr), code: status };
}

async function compare(...args: readonly string[]): Promise<Outcome> {
  const outcome = await ours(...args);
  expect({ args, ...outcome }).toEqual({ args, ...theirs(...args) });
  return outcome;
}

needs("etcd").describe("etcdutl", () => {
  let member: Member;
  let memberHash = 0;
  const file = (name: string) => join(member.directory, name);

  beforeAll(async () => {
    member = await startMember({ kind: "etcd" });
    const client = new Client({ clock: new BunClock(), endpoints: [member.endpoint] });
    for (let i = 0; i < 300; i++) {
      await client.kv.put({ key: utf8(`key${i % 70}`), value: new Uint8Array(i * 7) });
    }
    await client.kv.deleteRange({ key: utf8("key1"), range_end: utf8("key2") });
    await client.kv.compact({ revision: 100, physical: true });
    memberHash = (await client.maintenance.hashKV({ revision: 0 })).hash;
    client.close();
    const save = ["snapshot", "save", file("whole.db")];
    const env = { ...process.env, ETCDCTL_ENDPOINTS: member.endpoint };
    expect(spawnSync(referenceProgram("etcdctl"), save, { env }).status).toBe(0);
    await member.stop();
    copyFileSync(join(member.dataDirectory, "member", "snap", "db"), file("raw.db"));
  }, TEST_MS);

  afterAll(() => member?.remove());

  test("snapshot status in every format", async () => {
    for (const name of ["whole.db", "raw.db"]) {
      for (const format of ["simple", "json", "fields", "table", "protobuf", "bogus"]) {
        await compare("snapshot", "status", file(name), "-w", format);
      }
    }
    expect((await compare("snap", "st", file("whole.db"))).stdout).toMatch(
      /^[0-9a-f]+, 302, [0-9]+, /,
    );
  });

  test("bad arguments", async () => {
    await compare("snapshot", "status");
    await compare("snapshot", "status", "a", "b");
    await compare("snapshot", "status", file("missing.db"));
    await compare("bogus");
    await compare("--bogus", "snapshot", "status", file("whole.db"));
    await compare("version");
    await compare("version", "-w", "json", "extra");
    expect((await ours("snapshot", "status", "--bogus")).code).toBe(1);
    expect((await ours("snapshot", "bogus")).code).toBe(1);
  });

  test("files that are no database are refused in one line", async () => {
    writeFileSync(file("small.db"), "hello\n");
    writeFileSync(file("empty.db"), "");
    writeFileSync(file("zeros.db"), new Uint8Array(32_768));
    for (const name of ["small.db", "empty.db", "zeros.db", "."]) {
      const { code, stdout, stderr } = await ours("snapshot", "status", file(name));
      expect([code, stdout]).toEqual([1, ""]);
      expect(stderr).toStartWith("Error: invalid database");
      expect(stderr.split("\n").length).toBe(2);
    }
  });

  // The real etcdutl accepts such files or panics. A damaged backup must not look intact.
  test("a snapshot with one changed bit is refused, wherever the bit is", async () => {
    const bytes = readFileSync(file("whole.db"));
    for (let at = 5; at < bytes.length; at += 20_011) {
      const damaged = Uint8Array.from(bytes);
      damaged[at]! ^= 0x10;
      writeFileSync(file("damaged.db"), damaged);
      const { code, stdout } = await ours("snapshot", "status", file("damaged.db"));
      expect({ at, code, stdout }).toEqual({ at, code: 1, stdout: "" });
    }
  });
  test("a restore is refused in etcd's words, and leaves nothing behind", async () => {
    const restore = async (...args: readonly string[]): Promise<void> => {
      const refused = await ours("snapshot", "restore", ...args, "--data-dir", file("ours"));
      const expected = theirs("snapshot", "restore", ...args, "--data-dir", file("theirs"));
      rmSync(file("theirs"), { recursive: true, force: true });
      const error = ({ code, stderr }: Outcome) => [code, stderr.split("\n").at(-2)];
      expect({ args, error: error(refused) }).toEqual({ args, error: error(expected) });
      expect(refused.code).not.toBe(0);
      expect(existsSync(file("ours/member"))).toBe(false);
    };
    const changed = readFileSync(file("whole.db"));
    changed[5000]! ^= 1;
    writeFileSync(file("changed.db"), changed);
    await restore();
    await restore("a", "b");
    await restore(file("missing.db"));
    await restore(file("raw.db"));
    await restore(file("changed.db"));
    await restore(file("whole.db"), "--bump-revision", "5", "--mark-compacted=false");
    await restore(file("whole.db"), "--bump-revision", "0", "--mark-compacted");
    await restore(file("whole.db"), "--name", "other");
    await restore(file("whole.db"), "--initial-cluster", "default=ftp://a:1");
    await restore(file("whole.db"), "--initial-advertise-peer-urls", "http://a:1/path");
    await restore(
      file("whole.db"),
      "--initial-cluster",
      "default=http://localhost:2380,b=http://localhost:2380",
    );
    await restore(file("whole.db"), "--wal-dir", member.directory);
    await restore(file("whole.db"), "--bump-revision=-1");
  });

  // etcd counts to 2^63. Here the first write after such a restore would end every member.
  test("a revision is raised only as far as members can count", async () => {
    const args = ["snapshot", "restore", file("whole.db"), "--data-dir", file("raised")];
    const refused = await ours(...args, "--mark-compacted", `--bump-revision=${2 ** 48}`);
    expect(refused.code).toBe(1);
    expect(refused.stderr).toContain("is too large");
    expect(existsSync(file("raised/member"))).toBe(false);
  });

  test("a restore goes to NAME.etcd unless it is told where, and only into an empty directory", async () => {
    const named = ["--name=absent", "--initial-cluster=absent=http://localhost:2380"];
    const missing = await ours("snapshot", "restore", file("missing.db"), ...named);
    expect(missing.stderr).toContain('"data-dir": "absent.etcd"');
    const args = ["snapshot", "restore", file("whole.db"), "--data-dir", member.directory];
    await compare(...args);
  });

  test("a stopped member's database is made smaller, and etcd starts from it", async () => {
    const data = join(member.directory, "defrag");
    cpSync(member.dataDirectory, data, { recursive: true });
    const path = join(data, "member", "snap", "db");
    const hash = async () => (await ours("snapshot", "status", path)).stdout.split(",")[0];
    const before = { size: statSync(path).size, hash: await hash() };
    expect((await ours("defrag", "--data-dir", data)).code).toBe(0);
    expect(statSync(path).size).toBeLessThan(before.size);
    expect(await hash()).toBe(before.hash);
    const status = theirs("snapshot", "status", path);
    expect([status.code, status.stdout.split(",")[0]]).toEqual([0, before.hash]);
    expect(readdirSync(join(data, "member", "snap"))).not.toContain("db.tmp");
    const small = statSync(path).size;
    expect((await ours("defrag", "--data-dir", data)).code).toBe(0);
    expect(statSync(path).size).toBeLessThanOrEqual(small);
  });

  test("hashkv of a file is what the running member said", async () => {
    const { stdout } = await ours("hashkv", file("whole.db"));
    expect(stdout.split(", ")[0]).toBe(String(memberHash));
    const json = await ours("hashkv", file("raw.db"), "--rev", "200", "-w", "json");
    expect(JSON.parse(json.stdout)).toMatchObject({ hashRevision: 200, compactRevision: 100 });
    expect((await ours("hashkv", file("whole.db"), "--rev=50")).stderr).toContain("compacted");
    expect((await ours("hashkv", file("whole.db"), "--rev=9000")).stderr).toContain("future");
    expect((await ours("hashkv", file("missing.db"))).code).toBe(1);
  });

  test("migrate marks the database for 3.6, and takes the mark back", async () => {
    const data = join(member.directory, "migrate");
    cpSync(member.dataDirectory, data, { recursive: true });
    const to = (version: string) =>
      ours("migrate", "--data-dir", data, "--target-version", version);
    expect((await to("3.5")).stderr).toContain("storage version up-to-date");
    expect((await to("3.6")).stderr).toContain('"new-storage-version": "3.6.0"');
    expect((await to("3.6")).stderr).toContain("storage version up-to-date");
    expect((await to("3.5")).code).toBe(0);
    expect((await to("3.4")).code).toBe(128);
    expect((await to("3.8")).stderr).toContain("cannot create migration plan");
    expect((await to("3")).stderr).toContain('expected "X.Y"');
  });

  test("3.7 counts living keys and names the storage version", async () => {
    const status = async (...args: readonly string[]) =>
      (await ours("--output-version=3.7", "snapshot", "status", file("whole.db"), ...args)).stdout;
    // key1 and key10 to key19 were deleted.
    expect(await status()).toMatch(/^[0-9a-f]+, 302, 59, SIZE, \n$/);
    expect(await status("-w", "json")).toMatch(
      /^\{"hash":[0-9]+,"revision":302,"totalKey":59,"totalSize":[0-9]+,"version":""\}\n$/,
    );
    expect(await status("-w", "fields")).toEndWith('"Version" : \n');
    expect(await status("-w", "table")).toContain("| TOTAL SIZE | VERSION |");
  });

  test("a file in use is waited for, but not for ever", async () => {
    const held = new BunDisk().open(file("raw.db"));
    expect(held.tryLock()).toBe(true);
    const { code, stderr } = await ours("--timeout=1ms", "hashkv", file("raw.db"));
    expect([code, stderr.split("\n").at(-2)]).toEqual([
      2,
      `Error: failed to open database: timeout: a member is still using ${file("raw.db")}`,
    ]);
    // The command blocks this thread, so the file is released when it announces its wait.
    const io = { stdout: { write() {} }, stderr: { write: () => held.close() } };
    expect(await runUtility(["--timeout=0", "hashkv", file("raw.db")], {}, io, new BunDisk())).toBe(
      0,
    );
  });

  test("the legacy commands", async () => {
    const data = member.dataDirectory;
    await compare("check", "v2store", "--data-dir", data);
    await compare("check", "v2store", "--data-dir", file("nothing"));
    const backup = ["backup", "--data-dir", data, "--backup-dir", file("backup")];
    expect((await ours(...backup)).code).toBe(0);
    expect(readdirSync(file("backup/member")).sort()).toEqual(["snap", "wal"]);
    expect((await ours(...backup)).stderr).toContain("to be empty, got [");
    expect((await ours("backup")).stderr).toContain(
      'required flag(s) "backup-dir", "data-dir" not set',
    );
  });
});
