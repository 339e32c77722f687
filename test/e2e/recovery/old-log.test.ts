// A runbook restores the data directory of a member with authentication, and leaves the old log in --wal-dir.
import { expect } from "bun:test";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../../src/client/public/index.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { referenceProgram } from "../../support/reference.ts";
import { memberFlags, startMember } from "../../support/reference-etcd.ts";

const LOGIN = { user: "root", password: "secret", timeout: WAIT_MS };

async function run(command) {
  const child = Bun.spawn(command, { stdout: "ignore", stderr: "pipe", timeout: WAIT_MS });
  return { log: await child.stderr.text(), code: await child.exited };
}

async function restoreTwice(firstKind, util) {
  const directory = mkdtempSync(join(tmpdir(), "cairn-old-log-"));
  const [wal, snapshot] = [join(directory, "wal"), join(directory, "snapshot.db")];
  const options = { kind: "cairn", directory, flags: [`--wal-dir=${wal}`, "--bcrypt-cost=4"] };
  let member = await startMember({ ...options, kind: firstKind });
  const { ports, dataDirectory, url } = member;
  const use = async (work) => {
    await using kv = connect(url, LOGIN);
    return await work(kv);
  };
  try {
    await use(async (kv) => {
      await kv.etcd.userAdd({ name: "root", password: "secret" });
      await kv.etcd.userGrantRole({ user: "root", role: "root" });
      await kv.etcd.authEnable();
      await kv.put("orders", "1");
      const chunks = await Array.fromAsync(kv.etcd.snapshot());
      await Bun.write(snapshot, Buffer.concat(chunks.map(({ blob }) => blob)));
    });
    const peer = `http://127.0.0.1:${ports.peer}`;
    const restore = [...util, "snapshot", "restore", snapshot, `--data-dir=${dataDirectory}`];
    restore.push("--name=m1", `--initial-cluster=m1=${peer}`);
    restore.push(`--initial-advertise-peer-urls=${peer}`);
    for (const _ of ["first", "second"]) {
      await use((kv) => kv.delete("orders"));
      await member.stop();
      rmSync(dataDirectory, { recursive: true });
      expect(await run(restore)).toMatchObject({ code: 0 });
      const flags = memberFlags(options, ports, dataDirectory);
      const { code, log } = await run([...cairnCommand("server"), ...flags]);
      expect(log).toContain("restore again with --wal-dir");
      expect(log).not.toContain("is corrupt");
      expect(code).toBe(1);

      rmSync(wal, { recursive: true });
      renameSync(join(dataDirectory, "member", "wal"), wal);
      rmSync(`${wal}.etcd`, { recursive: true, force: true });
      member = await startMember({ ...options, ports });
      expect(await use((kv) => kv.get("orders"))).toMatchObject({ version: 1 });
    }
  } finally {
    await member.remove();
    rmSync(directory, { recursive: true, force: true });
  }
}

long.test("a restore is not undone by an old log", () =>
  restoreTwice("cairn", cairnCommand("util")),
);

long
  .needs("etcd")
  .test("a restore of etcd's is not undone by etcd's or cairn's old log", () =>
    restoreTwice("etcd", [referenceProgram("etcdutl")]),
  );
