// Each check of `cairn util` has a line on either side of it. A rejected line changes no file.
import { afterAll, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { ArchiveFiles } from "../../archive/format/archive-files.ts";
import { TEST_TOOLS } from "../../archive/testing/archived-log.ts";
import { ScriptedCluster } from "../../archive/testing/scripted-cluster.ts";
import { INCOMPLETE_COPY } from "../../base/member-paths.ts";
import { BunClock, BunDisk, DirectoryStore } from "../../io/bun/index.ts";
import { DiskError } from "../../io/index.ts";
import * as migrate from "../../migrate/index.ts";
import { takeoverPlaces } from "../../storage/index.ts";
import { WriteAheadLog } from "../../wal/index.ts";
import { runScripted } from "../ctl/testing/run-scripted.ts";
import { runLine } from "../testing/run-line.ts";
import { startScriptedMember } from "../testing/scripted-member.ts";
import { runUtility } from "./run-utility.ts";

const work = fs.mkdtempSync(`${tmpdir()}/cairn-util-lines-`);
const disk = new BunDisk({ withoutSync: true });
const peer = await startScriptedMember();
// Segments of the real size would take most of the time.
const { create } = WriteAheadLog;
const smallLogs = spyOn(WriteAheadLog, "create").mockImplementation((options, ...rest) =>
  create({ ...options, segmentBytes: 4096 }, ...rest),
);
afterAll(() => {
  smallLogs.mockRestore();
  peer[Symbol.dispose]();
  fs.rmSync(work, { recursive: true });
});

/** `@` stands for the directory of the files. Returns the exit code and the output. */
async function util(line, environment = {}) {
  const start = (args, io) => runUtility(args, environment, io, disk);
  const { code, stdout, stderr } = await runLine(start, line.replaceAll("@", `${work}/`), {
    name: "etcdutl",
  });
  return `exit ${code}: ${stdout}${stderr}`;
}

const archive = new ArchiveFiles(new DirectoryStore(`${work}/archive`), TEST_TOOLS, new BunClock());
await archive.prepare();
const cluster = new ScriptedCluster(archive);
await cluster.begin("first", true);
for (const key of ["a", "b"]) await cluster.put(key);

const RESTORE = "restore --from=file://@archive";
const SNAPSHOT = "snapshot restore @snapshot --data-dir=@new";
const REPAIR = `repair --data-dir=@cairn --from-peers`;
await util(`${RESTORE} --to-snapshot=@snapshot`);
await util("snapshot restore @snapshot --data-dir=@cairn");
await util("export @etcd --data-dir=@cairn");
fs.cpSync(`${work}/cairn`, `${work}/corrupt`, { recursive: true });
fs.truncateSync(`${work}/corrupt/member/snap/db`, 4096);
fs.mkdirSync(`${work}/empty`);
fs.mkdirSync(`${work}/incomplete/${INCOMPLETE_COPY}`, { recursive: true });
fs.writeFileSync(`${work}/text`, "text");

const files = () =>
  fs.readdirSync(work, { recursive: true }).map((name) => {
    const stats = fs.statSync(`${work}/${name}`);
    return stats.isFile() ? `${name} ${stats.mtimeMs}` : name;
  });

const migrateTo = (...versions) =>
  versions.map((version) => `migrate --data-dir=@etcd --target-version=${version}`);

/** The message, and the lines that it rejects. */
const REJECTED = {
  "unknown output version": ["version --output-version=2"],
  "exactly one argument": [
    "snapshot status",
    "snapshot status @snapshot @text",
    "snapshot restore --data-dir=@new",
    `${SNAPSHOT} @text`,
    "export --data-dir=@cairn",
    "export @new @text --data-dir=@cairn",
  ],
  "accepts 2 arg(s)": ["get @snapshot"],
  "required flag": ["defrag"],
  "stat ": ["snapshot status @none", "hashkv @none", "get @none a", "defrag --data-dir=@empty"],
  "Failed to defragment": ["defrag --data-dir=@empty"],
  "invalid database": ["snapshot status @empty", "snapshot status @text"],
  "takes no ": ["snapshot files x --data-dir=@cairn", "repair x --data-dir=@cairn", `${RESTORE} x`],
  "requires --data-dir": ["snapshot files", "repair"],
  "only the output format simple": ["get @snapshot a -w json"],
  future: ["get @snapshot a --rev=4", "hashkv @snapshot --rev=4"],
  compacted: ["get @cairn a --rev=2"],
  "--rev must be": ["hashkv @snapshot --rev=-1"],
  "wrong target version format": migrateTo("3", "3.6.0"),
  "failed to parse target version": migrateTo("x.6", "3.x"),
  'Minimal "3.5"': migrateTo("3.4", "2.6"),
  "cannot create migration plan": migrateTo("3.8", "4.0", "4.6"),
  "nothing to copy": ["backup --data-dir=@cairn --backup-dir=@new --with-v3=false"],
  "to be empty": ["backup --data-dir=@cairn --backup-dir=@etcd"],
  incomplete: [
    "backup --data-dir=@cairn --backup-dir=@incomplete",
    "export @incomplete --data-dir=@cairn",
  ],
  "is not an empty directory": ["export @etcd --data-dir=@cairn", "export @text --data-dir=@cairn"],
  "contains no member data": ["export @new --data-dir=@empty"],
  "already an etcd data directory": ["export @new --data-dir=@etcd"],
  "Error: open /empty/member/wal: no such file": ["check v2store --data-dir=@empty"],
  "no cairn member has been started": ["@empty", "@etcd"].map(
    (path) => `release-etcd-files --data-dir=${path}`,
  ),
  "has no data to recover from": ["recover-quorum --data-dir=@empty --yes"],
  "no member is running": ["recover-quorum --data-dir=@cairn --yes"],
  "--replace must be": [`${REPAIR} --replace=log --endpoints=${peer.endpoint}`],
  "--replace requires --from-peers": ["repair --data-dir=@cairn --replace=member"],
  "--mark-compacted": [
    `${SNAPSHOT} --mark-compacted=false`,
    `${SNAPSHOT} --mark-compacted=false --bump-revision=1`,
    `${SNAPSHOT} --mark-compacted --bump-revision=0`,
  ],
  "not empty or could not be read": [
    `${SNAPSHOT} --data-dir=@cairn`,
    `${RESTORE} --data-dir=@text`,
  ],
  "wal-dir ": [`${SNAPSHOT} --wal-dir=@cairn`],
  "couldn't find local name": [`${SNAPSHOT} --name=other`],
  "URL scheme must be": [`${SNAPSHOT} --initial-advertise-peer-urls=ftp://127.0.0.1:1`],
  'unknown command "restore"': ["restore @snapshot"],
  "requires --from": ["restore --data-dir=@new"],
  "requires a file name": [`${RESTORE} --to-snapshot=`],
  "already exists": [`${RESTORE} --to-snapshot=@text`],
  "cannot be used together": [
    "--to-snapshot=@new --data-dir=@other",
    "--to-snapshot=@new --bump-revision=1",
    "--data-dir=@new --keep-revision --bump-revision=0",
    "--data-dir=@new --revision=2 --entry=2",
  ].map((flags) => `${RESTORE} ${flags}`),
  "--at ": [`${RESTORE} --data-dir=@new --at=soon`],
  "revision 9": [`${RESTORE} --data-dir=@new --revision=9`],
};

test.each(Object.entries(REJECTED))("lines are rejected with %j", async (message, lines) => {
  const before = files();
  for (const line of lines) {
    const text = await util(line);
    expect([line, text.replaceAll(work, "")]).toEqual([line, expect.stringContaining(message)]);
    expect(text).not.toMatch(/^exit 0|internal error/);
    expect(files()).toEqual(before);
  }
});

test.each([
  ["snapshot status @snapshot -w json", '"revision":3'],
  ["hashkv @snapshot --rev=3 -w json", '"hashRevision":3'],
  ["get @snapshot '' --prefix --rev=2", "a\n\n"],
  ["check v2store --data-dir=@etcd", "No custom content"],
  ["release-etcd-files --data-dir=@cairn", "no leftover"],
  ["repair --data-dir=@cairn", ""],
  [`${SNAPSHOT} --mark-compacted`, "was increased"],
  [`${SNAPSHOT} --mark-compacted --bump-revision=1`, "restored snapshot"],
  [`${RESTORE} --to-snapshot=@new --bump-revision=0 --entry=2`, '"revision": 2'],
  [`${RESTORE} --to-snapshot= --data-dir=@new --keep-revision`, "restored the member"],
])("%s succeeds", async (line, output) => {
  const text = await util(line);
  fs.rmSync(`${work}/new`, { recursive: true, force: true });
  expect([text.slice(0, 6), text]).toEqual(["exit 0", expect.stringContaining(output)]);
});

test("a repair needs endpoints that the user has named", async () => {
  // The lock ends a command that gets past the check.
  const held = disk.open(`${work}/cairn/member/snap/db`);
  held.tryLock();
  expect(await util(REPAIR)).toContain("requires the client endpoints");
  expect(await util(REPAIR, { ETCDCTL_ENDPOINTS: peer.endpoint })).toContain("is in use");
  expect(await util(`${REPAIR} --endpoints=${peer.endpoint} --replace=member`)).toContain("in use");
  held.close();
});

test("a command waits for the lock until its timeout, or without a limit", async () => {
  const held = disk.open(`${work}/cairn/member/snap/db`);
  held.tryLock();
  let waits = 0;
  using _ = spyOn(Atomics, "wait").mockImplementation(() => ++waits === 5 && held.close());
  expect(await util("get @cairn a --timeout=1ms")).toMatch(/^exit 2: .*timeout/s);
  expect(await util("get @cairn a --timeout=0s")).toMatch(/^exit 0: .*waiting for etcd/s);
});

test("a command does not continue without the lock", async () => {
  const file = disk.open(`${work}/text`);
  file.close();
  using tryLock = spyOn(Object.getPrototypeOf(file), "tryLock");
  for (const [operation, message] of [
    ["lock", "Error: cannot determine whether a member is using"],
    ["read", "Error: read "],
  ]) {
    tryLock.mockImplementation(() => {
      throw new DiskError(operation, "db", "EIO", "input/output error");
    });
    expect(await util("get @cairn a")).toStartWith(`exit 1: ${message}`);
  }
});

test("a downgrade needs --force if the log has entries of a later version", async () => {
  const versionAfter = async (version) => {
    const code = (await util(migrateTo(version)[0])).slice(0, 6);
    const { version: stored = "" } = JSON.parse(
      (await util("snapshot status @etcd/member/snap/db -w json")).slice(8),
    );
    return `${code} ${stored}`;
  };
  expect([await versionAfter("3.7"), await versionAfter("3.5")]).toEqual([
    "exit 0 3.7.0",
    "exit 0 ",
  ]);
  using _ = spyOn(migrate, "needsLaterThan35").mockReturnValue(true);
  using __ = spyOn(migrate.EtcdLog.prototype, "entries").mockImplementation(() => [{}]);
  expect(await versionAfter("3.6")).toBe("exit 0 3.6.0");
  expect(await versionAfter("3.5")).toBe("exit 1 3.6.0");
  expect(await versionAfter("3.5 --force")).toBe("exit 0 ");
});

test("check v2store fails if etcd has such data", async () => {
  using _ = spyOn(migrate, "oldDataIn").mockReturnValue("/key");
  expect(await util("check v2store --data-dir=@etcd")).toMatch(/^exit 1: .*v2store: \/key/);
  expect(await util("check v2store --data-dir=@cairn")).toStartWith("exit 0");
});

test("repair fails if it finds corruption", async () => {
  expect(await util("repair --data-dir=@corrupt")).toStartWith("exit 1");
});

test("doctor reports a directory that is corrupt or in use as a finding", async () => {
  const held = disk.open(`${work}/cairn/member/snap/db`);
  held.tryLock();
  for (const name of ["corrupt", "cairn"]) {
    const { code, stdout } = await runScripted(`doctor --data-dir=${work}/${name}`);
    expect([code, stdout]).toEqual([1, expect.stringContaining("BROKEN")]);
  }
  held.close();
});

test("several members are restored through one snapshot, so that their states cannot differ", async () => {
  const members = "--initial-cluster=default=http://localhost:2380,other=http://127.0.0.1:2";
  expect(await util(`${RESTORE} ${members} --data-dir=@several`)).toMatch(
    /^exit 128.*--to-snapshot/s,
  );
  expect(fs.existsSync(`${work}/several`)).toBe(false);
});

test("etcd's files are released only once their conversion is complete", async () => {
  fs.cpSync(`${work}/cairn`, `${work}/converted`, { recursive: true });
  const wal = `${work}/converted/member/wal`;
  const { staging, aside } = takeoverPlaces(disk, `${work}/converted`, wal);
  for (const path of [staging, aside]) fs.mkdirSync(path);
  const release = async () => [
    await util("release-etcd-files --data-dir=@converted"),
    fs.existsSync(aside),
  ];
  expect(await release()).toEqual([expect.stringMatching(/^exit 1/), true]);
  fs.rmdirSync(staging);
  expect(await release()).toEqual([`exit 0: removed ${aside}\n`, false]);
  expect(fs.readdirSync(wal)).toEqual(fs.readdirSync(`${work}/cairn/member/wal`));
});

test.each([
  "snapshot status @snapshot",
  "get @cairn a",
  "defrag --data-dir=@cairn",
  "repair --data-dir=@cairn",
  "recover-quorum --data-dir=@cairn",
  SNAPSHOT,
])("%s tells an error of the disk from a bug", async (line) => {
  using open = spyOn(BunDisk.prototype, "open");
  for (const error of [new DiskError("open", "db", "EIO", "broken"), new TypeError("broken")]) {
    open.mockImplementation(() => {
      throw error;
    });
    const text = await util(line);
    expect(text).toMatch(/^exit 1: .*broken/s);
    expect(text.includes("internal error")).toBe(error instanceof TypeError);
  }
});
