// What releases stored opens whole. The directories are in test/support/fixtures/released, with a README.

import { afterAll, expect } from "bun:test";
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { memberPaths } from "../../../src/base/member-paths.ts";
import { BunClock, BunDisk } from "../../../src/io/bun/index.ts";
import { testMemberOptions } from "../../../src/server/testing/stand-ins.ts";
import { bootstrap } from "../../../src/storage/start/bootstrap.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ManagedCluster } from "../../support/cluster/managed-cluster.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { contentOf } from "../../support/released-content.ts";
import { runProgram } from "../../support/run-program.ts";
import { newDirectory, removeServerDirectories, start } from "../../support/server-process.ts";

const { describe, test } = long;

const FIXTURES = join(repositoryDirectory, "test", "support", "fixtures", "released");
const STORES = readdirSync(FIXTURES, { recursive: true })
  .map(String)
  .filter((name) => name.endsWith(".tar.gz") && !name.endsWith("/pair.tar.gz"))
  .map((name) => name.replace(".tar.gz", ""));
/** The key that encrypted the newer objects of the archives. */
const ARCHIVE_KEY = Buffer.from("a key for tests, 32 bytes long..").toString("base64");
/** A member continues an archive only under the peer URL of the member that wrote it. Nothing connects to it. */
const ARCHIVED_PEER_URL = "http://127.0.0.1:24404";

afterAll(removeServerDirectories);

/** Returns the flags for an archive that was unpacked into `directory`. */
function archiveFlags(directory) {
  const keyFile = join(directory, "keys");
  writeFileSync(keyFile, `${ARCHIVE_KEY}\n`);
  return [`--archive=file://${join(directory, "archive")}`, `--archive-key-file=${keyFile}`];
}

async function readStore(...flags) {
  return (await readMember(...flags)).content;
}

/** Starts a member, and returns what clients can see of its store, and the log of its start. */
function readMember(...flags) {
  return withMember(flags, async (endpoint, member) => ({
    content: await contentOf(endpoint),
    log: member.log(),
  }));
}

async function withMember(flags, read) {
  const endpoint = `127.0.0.1:${await freePort()}`;
  const member = await start([
    "--name=m1",
    `--listen-client-urls=http://${endpoint}`,
    `--advertise-client-urls=http://${endpoint}`,
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
    ...flags,
  ]);
  try {
    return await read(endpoint, member);
  } finally {
    member.signal("SIGTERM");
    await member.ended;
  }
}

/** Opens the disk of a member that was killed, and then its archive alone. */
async function checkDiskAndArchive(directory, content) {
  const flags = [
    `--initial-advertise-peer-urls=${ARCHIVED_PEER_URL}`,
    `--initial-cluster=m1=${ARCHIVED_PEER_URL}`,
  ];
  // Each member gets its own archive, so that the second one reads only what the release wrote.
  cpSync(join(directory, "archive"), join(directory, "copy"), { recursive: true });
  const read = (data, archive) =>
    readStore(
      ...flags,
      `--data-dir=${directory}/${data}`,
      `--archive=file://${directory}/${archive}`,
    );
  expect(await read("disk/m1", "archive")).toEqual(content);
  // After a kill, a restore from the archive skips more revisions the older the archive is.
  const { keys, leases, settings, revision } = await read("empty", "copy");
  expect([keys, leases, settings]).toEqual([content.keys, content.leases, content.settings]);
  expect(revision).toBeGreaterThan(content.revision);
}

/** The check for each kind of fixture. `expected` reads one of the release's JSON files. */
const CHECKS = {
  async single(directory, expected) {
    expect(await readStore(`--data-dir=${directory}`)).toEqual(expected("content"));
  },

  async "one-of-three"(directory, expected) {
    // The other two members are not there. The flag compacts the history, so a copy is forced without a bump.
    const copy = join(directory, "copy");
    cpSync(join(directory, "member"), join(copy, "member"), { recursive: true });
    const options = { ...memberPaths(copy, ""), forceNewCluster: true };
    const { database, wal } = bootstrap(testMemberOptions(new BunDisk(), new BunClock(), options));
    database.close();
    wal.close();
    const content = expected("content");
    expect(await readStore(`--data-dir=${copy}`)).toEqual(content);
    expect(await readStore(`--data-dir=${directory}`, "--force-new-cluster")).toEqual({
      ...content,
      revision: content.revision + 10e9,
      hashes: expect.anything(),
    });
  },

  async archive(directory, expected) {
    const content = await readStore(
      `--data-dir=${join(directory, "data")}`,
      `--initial-advertise-peer-urls=${ARCHIVED_PEER_URL}`,
      `--initial-cluster=m1=${ARCHIVED_PEER_URL}`,
      ...archiveFlags(directory),
    );
    expect(content).toEqual(expected("archive-content"));
  },

  restored: (directory, expected) => checkDiskAndArchive(directory, expected("restored-content")),

  async expiring(directory, expected, release) {
    await checkDiskAndArchive(directory, expected("expiring-content"));
    if (!existsSync(join(FIXTURES, release, "expiring-deadlines.json"))) return;
    await withMember([`--data-dir=${directory}/disk/m1`], async (endpoint) => {
      for (const [key, deadlines] of Object.entries(expected("expiring-deadlines"))) {
        const history = await (await fetch(`http://${endpoint}/kv/${key}?history`)).text();
        expect(history.match(/(?<="expiresAt": ?")[^"]+/g)).toEqual(deadlines);
      }
    });
  },

  async diverged(directory, expected) {
    const { place, key } = expected("diverged-replay");
    const url = `file://${join(directory, "archive")}`;
    const run = (role, ...args) =>
      runProgram({ cmd: [...cairnCommand(role), ...args], limitMs: WAIT_MS });
    const tested = await run("archive", "test-restore", url);
    expect(tested).toMatchObject({ code: 1, stderr: expect.stringContaining(place) });
    const file = join(directory, "restored.db");
    const restored = await run("util", "restore", `--from=${url}`, `--to-snapshot=${file}`);
    expect(restored).toMatchObject({ code: 0, stderr: expect.stringContaining(place) });
    const { content, log } = await readMember(
      `--data-dir=${join(directory, "data")}`,
      `--initial-advertise-peer-urls=${ARCHIVED_PEER_URL}`,
      `--initial-cluster=m1=${ARCHIVED_PEER_URL}`,
      `--archive=${url}`,
    );
    expect(content.keys.map((each) => each.key)).toContain(key);
    expect(log).toContain(place);
  },

  async asleep(directory, expected) {
    const cluster = await ManagedCluster.create();
    try {
      cluster.flags.push("--initial-cluster-token=asleep", ...archiveFlags(directory));
      cluster.start(...cluster.founders);
      await cluster.waitUntilReady(...cluster.founders);
      for (const { endpoint } of cluster.founders) {
        expect(await contentOf(endpoint)).toEqual(expected("asleep-content"));
      }
    } finally {
      await cluster.remove();
    }
  },

  async timelines(directory, expected) {
    const util = (...args) =>
      runProgram({ cmd: [...cairnCommand("util"), ...args], limitMs: WAIT_MS });
    const restores = expected("timelines-restores");
    const found = [];
    for (const [index, { flags }] of restores.entries()) {
      const file = join(directory, `${index}.db`);
      const from = `--from=file://${join(directory, "archive")}`;
      const restored = await util("restore", from, `--to-snapshot=${file}`, ...flags);
      expect(restored).toMatchObject({ code: 0 });
      const { stdout } = await util("get", file, "stage");
      found.push({ flags, stage: stdout.split("\n")[1] });
    }
    expect(found).toEqual(restores);
  },
};

describe("a store of a release opens whole", () => {
  for (const name of STORES) {
    test.concurrent(name, async () => {
      const directory = newDirectory();
      const packed = join(FIXTURES, `${name}.tar.gz`);
      expect(Bun.spawnSync(["tar", "-C", directory, "-xzf", packed]).exitCode).toBe(0);
      const expected = (file) =>
        JSON.parse(readFileSync(join(FIXTURES, dirname(name), `${file}.json`), "utf8"));
      await CHECKS[basename(name)](directory, expected, dirname(name));
    });
  }
});
