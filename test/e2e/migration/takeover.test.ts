// Data directories of a real etcd under cairn: stopped, killed under load, of three members, and made by the real
// etcdutl. Nothing that etcd acknowledged is missing, and hashes, ids, users and leases are etcd's.
// CAIRN_TAKEOVER_ROUNDS=50 kills more often.

import { afterAll, describe, expect, test } from "bun:test";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Database } from "../../../src/database/index.ts";
import { BunDisk } from "../../../src/io/bun/index.ts";
import { GrpcClient, method } from "../../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../../conformance/differential/plain.ts";
import { okOf } from "../../conformance/differential/side.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { fill, filledRevisions, visible } from "../../support/filled-store.ts";
import { CTL_TIMEOUTS, TEST_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { referenceProgram, repositoryDirectory } from "../../support/reference.ts";
import {
  freePort,
  type Member,
  type MemberKind,
  type MemberOptions,
  startMember,
} from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const rounds = Number(process.env.CAIRN_TAKEOVER_ROUNDS ?? 1);
const writers = 4;
const expiryPollMs = 1000;

function etcdctl(member: Member, ...args: string[]): string {
  const command = [referenceProgram("etcdctl"), `--endpoints=${member.endpoint}`, ...CTL_TIMEOUTS];
  const done = Bun.spawnSync([...command, ...args], { env: { PATH: process.env.PATH ?? "" } });
  if (done.exitCode !== 0) throw new Error(`etcdctl ${args.join(" ")}: ${done.stderr}`);
  return done.stdout.toString();
}

function utility(...args: string[]): string {
  const command = [...cairnCommand("util"), ...args];
  const done = Bun.spawnSync(command, { cwd: repositoryDirectory });
  if (done.exitCode !== 0) throw new Error(`cairn util ${args.join(" ")}: ${done.stderr}`);
  return done.stdout.toString();
}

function checksumsBelow(cwd: string): string[] {
  const paths = [...new Bun.Glob("**").scanSync({ cwd, absolute: true, dot: true })].sort();
  return paths.map((path) => `${path} ${Bun.hash(readFileSync(path))}`);
}

function exportMember(from: string, to: string): void {
  utility("export", to, "--data-dir", from);
}

/** Writes through `member` until `all` are killed, after so many answers; gives what was acknowledged, by key. */
async function writeUntilKilled(
  member: Member,
  writes: number,
  all: readonly Member[] = [member],
): Promise<Map<string, string>> {
  let answers = 0;
  const acknowledged = new Map<string, string>();
  const client = new GrpcClient(member.endpoint);
  const write = async (writer: number): Promise<void> => {
    for (let i = 0; ; i++) {
      const [key, value] = [`w${writer}/${i % 500}`, `${i}:${"x".repeat(i % 300)}`];
      const answer = await client.unary(method("KV", "Put"), { key, value });
      if ("error" in answer) return;
      acknowledged.set(key, value);
      if (++answers === writes) for (const each of all) each.kill();
    }
  };
  await Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)));
  client.close();
  await Promise.all(all.map(({ exited }) => exited));
  return acknowledged;
}

async function missingFrom(member: Member, wanted: ReadonlyMap<string, string>): Promise<string[]> {
  const client = new GrpcClient(member.endpoint);
  const all = okOf(await client.unary(method("KV", "Range"), { key: "w", range_end: "x" }));
  client.close();
  const found = new Map((all.kvs as JsonObject[]).map(({ key, value }) => [key, value ?? ""]));
  const newest = (text: unknown) => Number.parseInt(String(text), 10);
  // The last write of each writer may have been made without an answer.
  return [...wanted.keys()].filter((key) => !(newest(found.get(key)) >= newest(wanted.get(key))));
}

/** One of each that a log can hold; authentication is off again afterwards. */
async function makeEveryRequest(member: Member, client: GrpcClient): Promise<void> {
  await fill(client);
  const put = { key: "txn", value: "1", lease: 99 };
  const success: JsonObject[] = [{ request_put: put }];
  success.push({ request_delete_range: { key: "k/9" } });
  okOf(await client.unary(method("KV", "Txn"), { success }));
  okOf(await client.unary(method("Lease", "LeaseGrant"), { TTL: 3000, ID: 100 }));
  okOf(await client.unary(method("KV", "Put"), { key: "gone", lease: 100 }));
  okOf(await client.unary(method("Lease", "LeaseRevoke"), { ID: 100 }));
  const alarm = { action: 1, memberID: 77, alarm: 1 };
  okOf(await client.unary(method("Maintenance", "Alarm"), alarm));
  okOf(await client.unary(method("Maintenance", "Alarm"), { ...alarm, action: 2 }));
  etcdctl(member, "user", "add", "root:secret");
  etcdctl(member, "user", "add", "ann:old");
  etcdctl(member, "user", "add", "bob:x");
  etcdctl(member, "user", "delete", "bob");
  etcdctl(member, "role", "add", "reader");
  etcdctl(member, "role", "add", "spare");
  etcdctl(member, "role", "delete", "spare");
  etcdctl(member, "role", "grant-permission", "reader", "read", "k/", "k0");
  etcdctl(member, "role", "grant-permission", "reader", "write", "z");
  etcdctl(member, "role", "revoke-permission", "reader", "z");
  etcdctl(member, "user", "grant-role", "ann", "reader");
  const change = { name: "ann", password: "hers" };
  okOf(await client.unary(method("Auth", "UserChangePassword"), change));
  etcdctl(member, "auth", "enable");
  etcdctl(member, "--user=ann:hers", "get", "k/70");
  const byRoot = (...args: string[]): string => etcdctl(member, "--user=root:secret", ...args);
  byRoot("put", "by-root", "1");
  // The member itself ends this lease, while no request counts without a user.
  const lease = /lease (\w+)/.exec(byRoot("lease", "grant", "5"))![1]!;
  byRoot("put", `--lease=${lease}`, "expires", "1");
  await until(async () => {
    await Bun.sleep(expiryPollMs);
    return byRoot("get", "expires") === "";
  });
  byRoot("put", "after-the-lease", "1");
  byRoot("auth", "disable");
}

needs("etcd").describe("data directories of etcd under cairn", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-takeover-"));
  const members: Member[] = [];
  afterAll(async () => {
    await Promise.all(members.map((member) => member.remove()));
    rmSync(directory, { recursive: true, force: true });
  });

  async function start(kind: MemberKind, more: Omit<MemberOptions, "kind">): Promise<Member> {
    const member = await startMember({ kind, ...more });
    members.push(member);
    return member;
  }

  async function hashOf(member: Member, revision = 0): Promise<JsonObject> {
    const client = new GrpcClient(member.endpoint);
    const answer = okOf(await client.unary(method("Maintenance", "HashKV"), { revision }));
    client.close();
    const { cluster_id, member_id, revision: at } = answer.header as JsonObject;
    return { cluster_id, member_id, at: at!, hash: answer.hash! };
  }

  describe("go on", () => {
    long.test(
      "every request in the log has the effect that it had in etcd",
      async () => {
        const etcd = await start("etcd", {});
        const client = new GrpcClient(etcd.endpoint);
        await makeEveryRequest(etcd, client);
        const expected = await visible(client, filledRevisions);
        const list = [etcdctl(etcd, "user", "list"), etcdctl(etcd, "role", "get", "reader")];
        const hash = await hashOf(etcd);
        client.close();
        await etcd.stop();

        // With an empty database the whole log is applied anew.
        const path = join(etcd.dataDirectory, "member", "snap", "db");
        rmSync(path);
        const file = new BunDisk().open(path, { create: true });
        const onFailure = () => {};
        const empty = Database.open({ file, pageCacheBytes: 1 << 20, onFailure });
        empty.commitNow();
        empty.close();

        const cairn = await start("cairn", { directory: etcd.directory, ports: etcd.ports });
        expect(await hashOf(cairn)).toEqual(hash);
        const second = new GrpcClient(cairn.endpoint);
        expect(await visible(second, filledRevisions)).toEqual(expected);
        second.close();
        expect([etcdctl(cairn, "user", "list"), etcdctl(cairn, "role", "get", "reader")]).toEqual(
          list,
        );
        etcdctl(cairn, "auth", "enable");
        expect(etcdctl(cairn, "--user=ann:hers", "get", "k/70")).toStartWith("k/70\n");
        expect(() => etcdctl(cairn, "--user=ann:hers", "get", "last")).toThrow("permission denied");
      },
      TEST_MS,
    );

    long.test(
      "killed under load: nothing acknowledged is missing, and etcd would have had the same",
      async () => {
        for (let round = 0; round < rounds; round++) {
          const flags = ["--snapshot-count", String(100 + 700 * (round % 4))];
          const etcd = await start("etcd", { flags });
          const acknowledged = await writeUntilKilled(etcd, 1000 + 790 * (round % 5));
          const copy = join(directory, `copy-${round}`);
          cpSync(etcd.directory, copy, { recursive: true });
          const { ports } = etcd;
          const cairn = await start("cairn", { directory: etcd.directory, ports });
          expect(await missingFrom(cairn, acknowledged)).toEqual([]);
          const ours = await hashOf(cairn);
          await cairn.stop();
          const again = await start("etcd", { directory: copy, ports });
          expect(await hashOf(again)).toEqual(ours);
          await again.remove();
          await cairn.remove();
        }
      },
      TEST_MS * Math.max(1, rounds / 10),
    );

    long.test(
      "three members: all stop, all start as cairn, and all go back",
      async () => {
        const names = ["a", "b", "c"];
        const ports = await Promise.all(
          names.map(async () => ({ client: await freePort(), peer: await freePort() })),
        );
        const cluster = names.map((name, i) => `${name}=http://127.0.0.1:${ports[i]!.peer}`).join();
        const startAll = (kind: MemberKind, place = "cluster") =>
          Promise.all(
            names.map((name, i) => {
              const flags = ["--name", name, "--initial-cluster", cluster];
              if (kind === "etcd") flags.push("--snapshot-count", "500");
              const home = join(directory, `${place}-${name}`);
              return start(kind, { directory: home, ports: ports[i]!, flags });
            }),
          );
        for (const name of names) new BunDisk().makeDirectory(join(directory, `cluster-${name}`));
        const before = await startAll("etcd");
        const acknowledged = await writeUntilKilled(before[1]!, 800, before);
        const after = await startAll("cairn");
        const check = async (cluster: readonly Member[], wanted: ReadonlyMap<string, string>) => {
          const hashes = new Set<unknown>();
          for (const member of cluster) {
            expect(await missingFrom(member, wanted)).toEqual([]);
            hashes.add((await hashOf(member)).hash);
          }
          expect(hashes.size).toBe(1);
          expect(etcdctl(cluster[0]!, "member", "list").match(/started/g)).toHaveLength(3);
        };
        await check(after, acknowledged);
        const more = await writeUntilKilled(after[2]!, 800, after);
        for (const [i, name] of names.entries()) {
          exportMember(after[i]!.dataDirectory, join(directory, `back-${name}`, "data"));
        }
        await check(await startAll("etcd", "back"), more);
      },
      TEST_MS,
    );

    test(
      "a directory that the real etcdutl restored, with a raised revision",
      async () => {
        const etcd = await start("etcd", {});
        etcdctl(etcd, "put", "a", "1");
        const file = join(directory, "restored.db");
        etcdctl(etcd, "snapshot", "save", file);
        await etcd.stop();
        const home = join(directory, "restored");
        const args = ["snapshot", "restore", file, "--data-dir", join(home, "data")];
        args.push("--bump-revision", "1000", "--mark-compacted");
        expect(Bun.spawnSync([referenceProgram("etcdutl"), ...args]).exitCode).toBe(0);
        const cairn = await start("cairn", { directory: home, ports: etcd.ports });
        expect(etcdctl(cairn, "get", "a")).toBe("a\n1\n");
        expect((await hashOf(cairn)).at).toBe("1002");
        const kept = join(home, "data", "member", "wal.etcd");
        expect(existsSync(kept)).toBe(true);
        const released = utility("release-etcd-files", "--data-dir", join(home, "data"));
        expect(released).toEndWith(`removed ${kept}\n`);
        expect(existsSync(kept)).toBe(false);

        // A deployment tool puts etcd back.
        await cairn.stop();
        const before = checksumsBelow(cairn.dataDirectory);
        const flags = ["listen-client", "advertise-client", "listen-peer"].map(
          (name) => `--${name}-urls=http://127.0.0.1:0`,
        );
        const again = Bun.spawnSync(
          [referenceProgram("etcd"), `--data-dir=${cairn.dataDirectory}`, ...flags],
          { timeout: TEST_MS },
        );
        expect(checksumsBelow(cairn.dataDirectory)).toEqual(before);
        expect(again.stderr.toString()).toContain(".touch: is a directory");
      },
      TEST_MS,
    );

    long.test(
      "and back: an exported member goes on as etcd, killed under load or not",
      async () => {
        const cairn = await start("cairn", {});
        const client = new GrpcClient(cairn.endpoint);
        await fill(client);
        client.close();
        etcdctl(cairn, "user", "add", "root:secret");
        const acknowledged = await writeUntilKilled(cairn, 800);
        const home = join(directory, "exported");
        exportMember(cairn.dataDirectory, join(home, "data"));
        const { ports } = cairn;
        const etcd = await start("etcd", { directory: home, ports });
        expect(await missingFrom(etcd, acknowledged)).toEqual([]);
        expect(etcdctl(etcd, "user", "list")).toBe("root\n");
        const theirs = await hashOf(etcd);
        await etcd.stop();
        const again = await start("cairn", { directory: cairn.directory, ports });
        expect(await hashOf(again)).toEqual(theirs);
        await again.stop();
        const restarted = await start("etcd", { directory: home, ports });
        expect(await hashOf(restarted)).toEqual(theirs);
      },
      TEST_MS,
    );

    long.test(
      "and back: after two restores, etcd and cairn compute the same hash of the exported data",
      async () => {
        let cairn = await start("cairn", {});
        const { ports } = cairn;
        for (const name of ["bumped-once", "bumped-twice"]) {
          const home = join(directory, name);
          etcdctl(cairn, "put", name, "1");
          etcdctl(cairn, "snapshot", "save", `${home}.db`);
          await cairn.stop();
          const bump = ["--bump-revision=1000", "--mark-compacted"];
          utility("snapshot", "restore", `${home}.db`, `--data-dir=${home}/data`, ...bump);
          cairn = await start("cairn", { directory: home, ports });
        }
        etcdctl(cairn, "put", "last", "1");
        await cairn.stop();
        const home = join(directory, "bumped-export");
        exportMember(cairn.dataDirectory, join(home, "data"));
        const etcd = await start("etcd", { directory: home, ports });
        const theirs = await hashOf(etcd);
        expect(theirs.at).toBe("2004");
        await etcd.stop();
        expect(await hashOf(await start("cairn", { directory: home, ports }))).toEqual(theirs);
      },
      TEST_MS,
    );

    long.test(
      "and back: etcd has the effect of every request that was only in the log",
      async () => {
        const first = await start("cairn", {});
        await first.stop();
        const path = join(first.dataDirectory, "member", "snap", "db");
        const early = join(directory, "early.db");
        cpSync(path, early);
        const { ports } = first;
        const cairn = await start("cairn", { directory: first.directory, ports });
        const client = new GrpcClient(cairn.endpoint);
        await makeEveryRequest(cairn, client);
        const expected = await visible(client, filledRevisions);
        const users = [etcdctl(cairn, "user", "list"), etcdctl(cairn, "role", "get", "reader")];
        const hash = await hashOf(cairn);
        client.close();
        await cairn.stop();
        // With the database of the beginning the log holds all of it.
        cpSync(early, path);
        const home = join(directory, "every");
        exportMember(cairn.dataDirectory, join(home, "data"));
        const etcd = await start("etcd", { directory: home, ports });
        expect(await hashOf(etcd)).toEqual(hash);
        const second = new GrpcClient(etcd.endpoint);
        expect(await visible(second, filledRevisions)).toEqual(expected);
        second.close();
        expect([etcdctl(etcd, "user", "list"), etcdctl(etcd, "role", "get", "reader")]).toEqual(
          users,
        );
        etcdctl(etcd, "auth", "enable");
        expect(etcdctl(etcd, "--user=ann:hers", "get", "k/70")).toStartWith("k/70\n");
      },
      TEST_MS,
    );
  });
});
