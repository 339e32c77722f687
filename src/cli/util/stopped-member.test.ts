import { afterAll, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { memberPaths } from "../../base/member-paths.ts";
import { BunDisk } from "../../io/bun/index.ts";
import { silentLogger } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { UnfinishedOutput } from "../../storage/offline/unfinished-output.ts";
import { prepareDataDirectory } from "../../storage/system/data-directory.ts";
import { OwnerRecord } from "../../storage/system/index.ts";
import { runUtility } from "./run-utility.ts";
import { takeStoppedMember } from "./stopped-member.ts";

const work = fs.mkdtempSync(`${tmpdir()}/cairn-stopped-`);
afterAll(() => fs.rmSync(work, { recursive: true }));

const FOREIGN_RECORD = `${`${"a".repeat(16)} ${"b".repeat(16)} released`.padEnd(63)}\n`;
const context = { disk: new BunDisk(), clock: new SimClock(), io: { stderr: { write() {} } } };

function copyFiles(disk, from, to) {
  fs.mkdirSync(to, { recursive: true });
  for (const name of disk.list(from)) {
    if (!disk.isDirectory(`${from}/${name}`))
      fs.writeFileSync(`${to}/${name}`, disk.contents(`${from}/${name}`));
  }
}

const world = new MemberWorld().start();
copyFiles(world.disk, "/data/member/wal", `${work}/early-wal`);
world.put("a", "1");
world.run();
world.stop();

function stoppedMember() {
  const paths = memberPaths(fs.mkdtempSync(`${work}/data-`), "");
  copyFiles(world.disk, "/data/member/snap", paths.snapshotDirectory);
  copyFiles(world.disk, "/data/member/wal", paths.walDirectory);
  return paths;
}

async function run(line, { dataDirectory }) {
  let text = "";
  const output = { write: (data) => (text += Buffer.from(data).toString()) };
  const args = line.split(" ").map((word) => word.replace("DIR", dataDirectory));
  const disk = new BunDisk({ withoutSync: true });
  return `exit ${await runUtility(args, {}, { stdout: output, stderr: output }, disk)}: ${text}`;
}

const READERS = [
  "get DIR a",
  "export DIR.out --data-dir=DIR",
  "hashkv DIR/member/snap/db",
  "repair --data-dir=DIR",
  "backup --data-dir=DIR --backup-dir=DIR.out",
];
const WRITERS = [
  "defrag --data-dir=DIR",
  "migrate --data-dir=DIR --target-version=3.5",
  "repair --data-dir=DIR --from-peers --endpoints=127.0.0.1:1",
];

test.each([...READERS, ...WRITERS])("%s honors the owner record", async (line) => {
  using _ = spyOn(OwnerRecord.prototype, "tryAcquire").mockReturnValue(false);
  expect(await run(line, stoppedMember())).toMatch(/^exit 1: .*another member is using/);
});

test.each(READERS)("%s opens no file of the member for writing", async (line) => {
  const paths = stoppedMember();
  using opens = spyOn(BunDisk.prototype, "open");
  expect(await run(line, paths)).toStartWith("exit 0");
  const own = opens.mock.calls.filter(([path]) => path.startsWith(paths.memberDirectory));
  expect(own.filter(([, options]) => !options?.readOnly)).toEqual([]);
});

test("a log that a member with another data directory uses is rejected", () => {
  const paths = stoppedMember();
  const copy = memberPaths(stoppedMember().dataDirectory, paths.walDirectory);
  {
    using _ = takeStoppedMember(context, paths, "read");
    expect(() => takeStoppedMember(context, copy, "read")).toThrow(
      /write-ahead log in .* is in use/,
    );
  }
  using member = takeStoppedMember(context, copy, "read");
  expect(member.database).not.toBeNull();
});

test("defrag keeps the owner and mode of the database, and leaves no other file", async () => {
  const paths = stoppedMember();
  fs.rmSync(`${paths.walDirectory}/lock`);
  fs.chmodSync(paths.databasePath, 0o660);
  if (process.getuid() === 0) fs.chownSync(paths.databasePath, 1234, 2345);
  const describe = () => {
    const { uid, gid, mode } = fs.statSync(paths.databasePath);
    return [uid, gid, mode, fs.readdirSync(paths.dataDirectory, { recursive: true }).sort()];
  };
  const before = describe();
  expect(await run(WRITERS[0], paths)).toStartWith("exit 0");
  expect(describe()).toEqual(before);
});

test("a tool that writes claims the record, and exits if a member takes it over", () => {
  const paths = stoppedMember();
  const record = `${paths.memberDirectory}/owner`;
  fs.writeFileSync(record, FOREIGN_RECORD);
  using member = takeStoppedMember(context, paths, "write");
  member.database.writeAt(new Uint8Array(1), 0, 1, 0);
  expect(fs.readFileSync(record, "latin1")).not.toContain("released");
  fs.writeFileSync(record, FOREIGN_RECORD);
  using _ = spyOn(process, "exit").mockImplementation(() => {
    throw new Error("exit");
  });
  expect(() => member.disk.remove(paths.databasePath)).toThrow("exit");
  expect(fs.existsSync(paths.databasePath)).toBe(true);
});

test("the rescue that repair names for a copy of a running member works", async () => {
  const paths = stoppedMember();
  fs.rmSync(paths.walDirectory, { recursive: true });
  fs.cpSync(`${work}/early-wal`, paths.walDirectory, { recursive: true });
  const [rescue] = /snapshot restore .*/.exec(await run("repair --data-dir=DIR", paths));
  const line = rescue.replace(paths.dataDirectory, "DIR").replace("NEW_DIR", "DIR.new");
  expect(await run(line, paths)).toStartWith("exit 0");
  expect(await run("get DIR.new a", paths)).toStartWith("exit 0: a\n1\n");
});

test.each(READERS.filter((line) => line.includes(".out")))(
  "a killed %s leaves nothing that starts",
  async (line) => {
    const paths = stoppedMember();
    {
      using _cleanup = spyOn(UnfinishedOutput.prototype, "remove").mockImplementation(() => {});
      using _kill = spyOn(UnfinishedOutput.prototype, "createFile").mockImplementation(() => {
        throw new Error("killed");
      });
      await run(line, paths).catch(() => {});
    }
    const problem = prepareDataDirectory(
      new BunDisk(),
      `${paths.dataDirectory}.out`,
      silentLogger,
      "new",
    );
    expect(problem.message).toContain("was interrupted");
    expect(await run(line, paths)).toContain("was interrupted");
  },
);
