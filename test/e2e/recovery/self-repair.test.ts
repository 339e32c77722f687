// A bit flips in the database file of a member. With peers or an archive, the member repairs itself in the same
// process; without them, it names the corruption. No client ever reads the wrong value.

import { afterAll, expect, test } from "bun:test";
import {
  closeSync,
  linkSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { removeChecksums } from "../../../src/bbolt/testing/edit-pages.ts";
import { BunDisk } from "../../../src/io/bun/index.ts";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { freePort } from "../../support/cluster/ports.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { serverCommand } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { newDirectory, removeServerDirectories } from "../../support/server-process.ts";

const BALANCE = "balance=1000";
const PUT = method("KV", "Put");
const RANGE = method("KV", "Range");
const NO_SCRUB = "--scrub-interval=0s";
const FAST_SCRUB = "--scrub-interval=100ms";

afterAll(removeServerDirectories);

const pathOf = (member: ClusterMember) => join(member.dataDirectory, "member", "snap", "db");

/** Starts a cluster, and waits until the balance is in a page that no member has in its cache. */
async function start(size: number, flags: readonly string[]): Promise<ClusterProcesses> {
  const command = serverCommand("cairn");
  const cluster = await ClusterProcesses.start({ command, size, flags });
  const fill = (n: number) => cluster.ask(PUT, { key: `filler-${n}`, value: "x".repeat(40_000) });
  await fill(0);
  await cluster.ask(PUT, { key: "account", value: BALANCE });
  for (let n = 1; n < 40; n++) await fill(n);
  await cluster.settle();
  return cluster;
}

function flipAt(member: ClusterMember, positions: readonly number[], path = pathOf(member)): void {
  const content = readFileSync(path);
  const file = openSync(path, "r+");
  for (const at of positions) writeSync(file, Uint8Array.of(content[at]! ^ 8), 0, 1, at);
  closeSync(file);
}

function positionsOf(member: ClusterMember, text: string): number[] {
  const content = readFileSync(pathOf(member));
  const positions: number[] = [];
  for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + 1)) {
    positions.push(at);
  }
  expect(positions.length).toBeGreaterThan(0);
  return positions;
}

/** Turns the balance into 9000. */
function flipBalance(member: ClusterMember): void {
  const positions = positionsOf(member, BALANCE).map((at) => at + 8);
  flipAt(member, positions);
}

async function page(member: ClusterMember, path: string): Promise<string> {
  const response = await fetch(`http://${member.endpoint}${path}`).catch(() => null);
  return response === null ? "" : `${response.status} ${await response.text().catch(() => "")}`;
}

/** Waits for the repair, and checks that the member is itself and has everybody's data. */
async function expectRepair(
  cluster: ClusterProcesses,
  member: ClusterMember,
  act: () => Promise<unknown>,
): Promise<void> {
  const members = await cluster.memberList();
  await act();
  await cluster.wait("the repair", async () =>
    (await page(member, "/metrics")).includes("\ncairn_database_repairs_total 1\n"),
  );
  await cluster.waitHealthy();
  await cluster.ask(PUT, { key: "after", value: "the repair" });
  // The client may still be backing off from the port that was closed during the repair.
  await cluster.wait(
    "the reconnection",
    async () => "ok" in (await member.client.unary(method("Maintenance", "Status"), {})),
  );
  const read = await member.client.unary(RANGE, { key: "account" });
  expect(read).toMatchObject({ ok: { kvs: [{ value: BALANCE }] } });
  expect(await checkSameState(cluster)).toEqual([]);
  expect(await cluster.memberList()).toEqual(members);
  expect(member.log()).not.toContain('"level":"fatal"');
}

async function follower(cluster: ClusterProcesses): Promise<ClusterMember> {
  return cluster.othersOf(await cluster.waitForLeader())[0]!;
}

long.test.concurrent(
  "a member with a flipped bit is repaired after the scrub has found it, while writes continue",
  async () => {
    await using cluster = await start(3, [FAST_SCRUB]);
    const member = await follower(cluster);
    const link = join(cluster.directory, "link.db");
    linkSync(pathOf(member), link);
    await expectRepair(cluster, member, async () => {
      flipBalance(member);
      await cluster.wait("the restart", async () => {
        await cluster.ask(PUT, { key: "during", value: "v" });
        return member.log().includes("replaced the corrupt database");
      });
    });
    expect(member.log()).toMatch(/"keys":\[[^\]]*"account"/);
    expect(readFileSync(link).includes("filler-39")).toBe(true);
  },
  TEST_MS,
);

long.describe("a member with a flipped bit", () => {
  // Windows cannot replace a file that another process has open.
  needs("POSIX").test.concurrent(
    "keeps the data directory and the log locked during the repair",
    async () => {
      await using cluster = await start(3, [FAST_SCRUB]);
      const member = await follower(cluster);
      // Like a waiting etcd, this handle keeps referring to the corrupt file.
      const waiting = new BunDisk().open(pathOf(member));
      const log = new BunDisk().open(join(member.dataDirectory, "member", "wal", "lock"));
      try {
        await expectRepair(cluster, member, async () => {
          flipBalance(member);
          await cluster.wait("the restart", async () => {
            expect(log.tryLock()).toBe(false);
            return member.log().includes("replaced the corrupt database");
          });
        });
        expect(log.tryLock()).toBe(false);
        expect(waiting.isCurrent()).toBe(false);
        expect(waiting.tryLock()).toBe(false);
      } finally {
        waiting.close();
        log.close();
      }
    },
    TEST_MS,
  );

  test.concurrent(
    "hands leadership over, and passes the bit to no snapshot",
    async () => {
      await using cluster = await start(3, [NO_SCRUB]);
      const leader = await cluster.waitForLeader();
      await expectRepair(cluster, leader, async () => {
        flipBalance(leader);
        const save = ["snapshot", "save", join(cluster.directory, "backup.db")];
        const cmd = [...cairnCommand("ctl"), `--endpoints=${leader.endpoint}`, ...save];
        const { code, stderr } = await runProgram({ cmd, limitMs: TEST_MS });
        expect(code).not.toBe(0);
        expect(stderr).toContain("corrupt database file");
      });
      expect(leader.log()).toContain("leadership transfer finished");
    },
    TEST_MS,
  );

  test.concurrent(
    "does not apply an entry that reads the bit, and keeps the quorum while it waits for a peer",
    async () => {
      await using cluster = await start(3, [NO_SCRUB]);
      const leader = await cluster.waitForLeader();
      const [member, absent] = cluster.othersOf(leader);
      await expectRepair(cluster, member!, async () => {
        await absent!.terminate();
        flipBalance(member!);
        const rewrite = { key: "account", ignore_value: true };
        expect(await leader.client.unary(PUT, rewrite)).toHaveProperty("ok");
        await cluster.wait("the detection", async () => member!.log().includes("found corruption"));
        cluster.restart(absent!);
      });
    },
    TEST_MS,
  );

  test.concurrent(
    "is repaired at its start, also if its root page is hit and only one member is intact",
    async () => {
      await using cluster = await start(3, [FAST_SCRUB]);
      const [first, second] = cluster.othersOf(await cluster.waitForLeader());
      await expectRepair(cluster, first!, async () => {
        await first!.terminate();
        // The fetched database is then ahead of this member's log.
        await cluster.ask(PUT, { key: "meanwhile", value: "v" });
        await second!.terminate();
        // A start would otherwise return to the root page of the previous commit.
        flipAt(first!, positionsOf(first!, "members_removed"));
        flipBalance(second!);
        cluster.restart(first!);
        cluster.restart(second!);
        await cluster.wait("both repairs", async () =>
          second!.log().includes("replaced the corrupt database"),
        );
      });
    },
    TEST_MS,
  );

  test.concurrent(
    "passes its liveness probe while its start waits for an intact database",
    async () => {
      await using cluster = await start(2, [NO_SCRUB]);
      const intact = await cluster.waitForLeader();
      const member = await follower(cluster);
      await expectRepair(cluster, member, async () => {
        await member.terminate();
        await intact.terminate();
        flipAt(member, positionsOf(member, "members_removed"));
        cluster.restart(member);
        await cluster.wait("the probe", async () => (await page(member, "/livez")) === "200 ok\n");
        expect(await page(member, "/readyz")).toMatch(/^503 .*repairing its database/);
        cluster.restart(intact);
      });
    },
    TEST_MS,
  );

  test.concurrent(
    "takes an older database if the only intact member is far behind",
    async () => {
      await using cluster = await start(3, [
        FAST_SCRUB,
        "--snapshot-count=20",
        "--snapshot-catchup-entries=5",
      ]);
      const leader = await cluster.waitForLeader();
      const [second, intact] = cluster.othersOf(leader);
      await expectRepair(cluster, leader, async () => {
        await intact!.terminate();
        for (let n = 0; n < 100; n++) await cluster.ask(PUT, { key: `later-${n}`, value: "v" });
        const corrupt = [leader, second!];
        await cluster.settle(corrupt);
        for (const member of corrupt) flipBalance(member);
        await cluster.wait("the detection", async () =>
          corrupt.every((member) => member.log().includes("found corruption")),
        );
        cluster.restart(intact!);
        await cluster.wait("both repairs", async () =>
          corrupt.every((member) => member.log().includes("replaced the corrupt database")),
        );
      });
      const transfers = leader.log().split("leadership transfer finished").length - 1;
      expect(transfers).toBeLessThan(6);
    },
    TEST_MS,
  );

  test.concurrent(
    "serves intact keys for as long as all its peers are corrupt, too",
    async () => {
      await using cluster = await start(3, [NO_SCRUB]);
      for (const member of cluster.members) flipBalance(member);
      // The other members find their corruption when they try to send their databases.
      const leader = await cluster.waitForLeader();
      await leader.client.unary(RANGE, { key: "account" });
      await cluster.wait("the failure of all repairs", async () =>
        cluster.members.every((member) => member.log().includes("its database is corrupt, too")),
      );
      await cluster.wait("a new leader", async () => leader.log().includes("transfer finished"));
      const rejected = { error: { details: expect.stringContaining("corrupt database file") } };
      for (const member of cluster.members) {
        await cluster.wait(
          "a linearizable read",
          async () => "ok" in (await member.client.unary(RANGE, { key: "filler-20" })),
        );
        expect(await member.client.unary(RANGE, { key: "account" })).toMatchObject(rejected);
        expect(await member.client.unary(PUT, { key: "k", value: "v" })).toMatchObject(rejected);
        expect(await page(member, "/readyz")).toMatch(/^503 \[-\]data_corruption failed/);
      }
    },
    TEST_MS,
  );

  test.concurrent(
    "is repaired although an old record of its log is corrupt, too",
    async () => {
      await using cluster = await start(3, [NO_SCRUB]);
      const member = await follower(cluster);
      const directory = join(member.dataDirectory, "member", "wal");
      const segment = join(
        directory,
        readdirSync(directory).find((name) => name.endsWith(".wal"))!,
      );
      await expectRepair(cluster, member, async () => {
        flipAt(member, [readFileSync(segment).indexOf("filler-3")], segment);
        flipBalance(member);
        await member.client.unary(RANGE, { key: "account" });
      });
      expect(member.log()).toContain(
        `write-ahead log","path":${JSON.stringify(segment)},"offset":`,
      );
    },
    TEST_MS,
  );

  test.concurrent(
    "is repaired at its start if its database file was truncated",
    async () => {
      await using cluster = await start(3, [NO_SCRUB]);
      const member = await follower(cluster);
      await expectRepair(cluster, member, async () => {
        await member.terminate();
        writeFileSync(pathOf(member), "");
        cluster.restart(member);
      });
    },
    TEST_MS,
  );

  test.concurrent(
    "is repaired at its start if its database is a newer one of a peer, or older than its log",
    async () => {
      await using cluster = await start(3, [NO_SCRUB]);
      const [member, peer] = cluster.othersOf(await cluster.waitForLeader());
      await member!.terminate();
      const old = readFileSync(pathOf(member!));
      await expectRepair(cluster, member!, async () => {
        await cluster.ask(PUT, { key: "meanwhile", value: "v" });
        await peer!.client.unary(RANGE, { key: "meanwhile" });
        await peer!.terminate();
        writeFileSync(pathOf(member!), readFileSync(pathOf(peer!)));
        cluster.restart(peer!);
        cluster.restart(member!);
      });
      // The log now continues from the fetched database.
      await expectRepair(cluster, member!, async () => {
        await member!.terminate();
        writeFileSync(pathOf(member!), old);
        cluster.restart(member!);
      });
      expect(member!.log()).toContain("the database is an older copy");
    },
    TEST_MS,
  );

  test.concurrent(
    "names the corruption and the way back if it has no peers, and serves other keys",
    async () => {
      await using cluster = await start(1, [NO_SCRUB]);
      const member = cluster.members[0]!;
      flipBalance(member);
      const details = expect.stringMatching(/db: page \d+: does not match its checksum.*restore/);
      const rejected = { error: { code: 15, details } };
      expect(await member.client.unary(RANGE, { key: "account" })).toMatchObject(rejected);
      expect(await member.client.unary(RANGE, { key: "a", range_end: "z" })).toMatchObject(
        rejected,
      );
      expect(await member.client.unary(PUT, { key: "other", value: "v" })).toMatchObject(rejected);
      const other = await member.client.unary(RANGE, { key: "filler-20" });
      expect(other).toMatchObject({ ok: { count: "1" } });
      expect(await page(member, "/health")).toMatch(/^503 .*CORRUPT.*db: page \d+.*restore/);
      expect(await page(member, "/readyz")).toMatch(/^503 \[-\]data_corruption failed/);
      expect(await page(member, "/metrics")).toContain("\ncairn_database_corrupt 1\n");
      const cmd = [...cairnCommand("ctl"), `--endpoints=${member.endpoint}`, "doctor"];
      const { stdout } = await runProgram({ cmd, limitMs: TEST_MS });
      expect(stdout).toMatch(/corrupt database file.*ctl\s+restore/s);
      expect(member.log()).toMatch(/"keys":\[[^\]]*"account"/);
      expect(await member.terminate()).toBe(true);

      cluster.restart(member);
      expect(await member.waitForEnd()).toBe(true);
      expect(member.ended).toEqual({ code: 1, signal: null });
      expect(member.logTail()).toMatch(/does not match its checksum.*restore a snapshot/);
      expect(member.logTail()).toContain("this member's data is corrupt");

      rmSync(pathOf(member));
      cluster.restart(member);
      expect(await member.waitForEnd()).toBe(true);
      expect(member.logTail()).toMatch(/data is corrupt.*backend is missing.*cairn util repair/);
    },
    TEST_MS,
  );

  test.concurrent(
    "has no peers if the only other member is a learner that never started",
    async () => {
      await using cluster = await start(1, [NO_SCRUB]);
      const member = cluster.members[0]!;
      const learner = { peerURLs: [`http://127.0.0.1:${await freePort()}`], isLearner: true };
      await cluster.ask(method("Cluster", "MemberAdd"), learner);
      flipBalance(member);
      const rejected = { error: { code: 15, details: expect.stringContaining("restore") } };
      expect(await member.client.unary(RANGE, { key: "account" })).toMatchObject(rejected);
      const other = await member.client.unary(RANGE, { key: "filler-20" });
      expect(other).toMatchObject({ ok: { count: "1" } });
      expect(await page(member, "/health")).toMatch(/^503 .*CORRUPT.*restore/);
      expect(await member.terminate()).toBe(true);

      cluster.restart(member);
      expect(await member.waitForEnd()).toBe(true);
      expect(member.log()).not.toContain("repairing the database from a peer");
    },
    TEST_MS,
  );

  test.concurrent(
    "lets users log in and read other keys if it has no peers",
    async () => {
      await using cluster = await start(1, [NO_SCRUB, "--bcrypt-cost=4"]);
      const member = cluster.members[0]!;
      await cluster.ask(method("Auth", "UserAdd"), { name: "root", password: "secret" });
      await cluster.ask(method("Auth", "UserGrantRole"), { user: "root", role: "root" });
      await cluster.ask(method("Auth", "AuthEnable"), {});
      const ctl = async (...args: string[]) => {
        const cmd = [...cairnCommand("ctl"), `--endpoints=${member.endpoint}`, ...args];
        const { stdout, stderr } = await runProgram({ cmd, limitMs: TEST_MS });
        return stdout + stderr;
      };
      flipBalance(member);
      const root = "--user=root:secret";
      expect(await ctl(root, "get", "account")).toContain("corrupt database file");
      expect(await ctl(root, "get", "filler-20", "--keys-only")).toStartWith("filler-20\n");
      expect(await ctl(root, "put", "other", "v")).toContain("corrupt database file");
      expect(await ctl("--user=root:wrong", "get", "filler-20")).toContain("authentication failed");
      expect(await ctl("get", "filler-20")).toContain("user name is empty");
    },
    TEST_MS,
  );

  test.concurrent(
    "is found in a file of an earlier release, once the scrub has added the checksums",
    async () => {
      await using cluster = await start(1, [FAST_SCRUB]);
      const member = cluster.members[0]!;
      await member.terminate();
      const content = readFileSync(pathOf(member));
      removeChecksums(content);
      writeFileSync(pathOf(member), content);
      cluster.restart(member);
      await cluster.wait("two passes", async () =>
        /\ncairn_scrub_passes_total ([2-9]|\d\d)/.test(await page(member, "/metrics")),
      );
      expect(member.log()).toContain("added checksums to the database file");
      expect(await page(member, "/health")).toStartWith("200");
      flipBalance(member);
      await cluster.wait("the alarm", async () =>
        (await page(member, "/health")).startsWith("503"),
      );
    },
    TEST_MS,
  );
});

long.describe("a member that no peer can repair", () => {
  /** Starts a cluster, and waits until its archive has the balance. */
  function startArchived(
    size: number,
    flags: readonly string[],
    archive = join(newDirectory(), "archive"),
  ) {
    return start(size, [NO_SCRUB, `--archive=file://${archive}`, ...flags]);
  }

  const revisionOf = async (member: ClusterMember) => (await member.status())!.revision;

  async function findCorruption(member: ClusterMember): Promise<void> {
    flipBalance(member);
    const read = await member.client.unary(RANGE, { key: "account", serializable: true });
    expect(read).toMatchObject({ error: { code: 14 } });
  }

  test.concurrent(
    "serves intact keys during an outage of its archive, and then repairs itself from it",
    async () => {
      const archive = join(newDirectory(), "archive");
      await using cluster = await startArchived(1, ["--archive-interval=100ms"], archive);
      const member = cluster.members[0]!;
      await expectRepair(cluster, member, async () => {
        renameSync(archive, `${archive}.away`);
        writeFileSync(archive, "");
        await cluster.ask(PUT, { key: "unarchived", value: "v" });
        await findCorruption(member);
        await cluster.wait("a failed attempt", async () =>
          member.log().includes("failed to fetch the database of the archive"),
        );
        expect(await member.client.unary(RANGE, { key: "filler-20" })).toHaveProperty("ok");
        rmSync(archive);
        renameSync(`${archive}.away`, archive);
      });
      expect(await cluster.ask(RANGE, { key: "unarchived" })).toMatchObject({ count: "1" });
    },
    TEST_MS,
  );

  test.concurrent(
    "keeps the writes that its archive lacks if it is repaired at its start",
    async () => {
      await using cluster = await startArchived(1, []);
      const member = cluster.members[0]!;
      await member.terminate();
      member.spawn([...cluster.flagsOf("existing"), "--archive-interval=1h"]);
      await cluster.waitHealthy();
      await cluster.ask(PUT, { key: "unarchived", value: "v" });
      const revision = await revisionOf(member);
      await expectRepair(cluster, member, async () => {
        await member.kill();
        writeFileSync(pathOf(member), "");
        cluster.restart(member);
      });
      expect(await cluster.ask(RANGE, { key: "unarchived" })).toMatchObject({ count: "1" });
      expect(await revisionOf(member)).toBe(revision + 1);
    },
    TEST_MS,
  );

  test.concurrent(
    "keeps the revisions that its takeover has skipped, and stops first if it is short of memory",
    async () => {
      await using cluster = await startArchived(1, ["--archive-sync", "--memory-limit=152MiB"]);
      const member = cluster.members[0]!;
      await member.kill();
      member.wipe();
      member.spawn([...cluster.flagsOf("new"), FAST_SCRUB]);
      await cluster.waitHealthy();
      const revision = await revisionOf(member);
      await expectRepair(cluster, member, async () => flipBalance(member));
      expect(await revisionOf(member)).toBe(revision + 1);
      expect(member.log()).toContain("the member must stop first");
    },
    TEST_MS,
  );

  test.concurrent(
    "heals with its cluster if all members are corrupt",
    async () => {
      await using cluster = await startArchived(3, ["--archive-interval=100ms"]);
      const leader = await cluster.waitForLeader();
      await expectRepair(cluster, leader, async () => {
        for (const member of cluster.othersOf(leader)) flipBalance(member);
        await findCorruption(leader);
        await cluster.wait("all repairs", async () =>
          cluster.members.every((member) => member.log().includes("replaced the corrupt database")),
        );
      });
      const logs = cluster.members.map((member) => member.log()).join("");
      expect(logs).toContain("fetched the database of the archive");
    },
    TEST_MS,
  );
});
