import { afterEach, expect, spyOn, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { until } from "../../../../test/support/until.ts";
import { platformFiles } from "../platform/own-platform.ts";
import { type LogRotation, RotatingFile } from "./rotating-file.ts";

const directories: string[] = [];
afterEach(() => {
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true });
});

const ROTATION: LogRotation = {
  sizeBytesMax: 10,
  ageDaysMax: 0,
  backupsMax: 0,
  isLocalTime: false,
  isCompressed: false,
};

const DAY_MS = 86_400_000;
const BEGIN_MS = Date.UTC(2026, 0, 31, 12);

function newLog(rotation: Partial<LogRotation>, present: Readonly<Record<string, string>> = {}) {
  const directory = mkdtempSync(join(tmpdir(), "cairn-rotate-"));
  directories.push(directory);
  for (const [name, text] of Object.entries(present)) writeFileSync(join(directory, name), text);
  const clock = { wallMs: BEGIN_MS };
  const open = () =>
    new RotatingFile(join(directory, "m.log"), { ...ROTATION, ...rotation }, () => clock.wallMs);
  const read = (name: string) => readFileSync(join(directory, name));
  return { clock, file: open(), names: () => readdirSync(directory).sort(), read };
}

test("a full file is renamed by the time, and no line is cut or lost", async () => {
  const { file, names, read } = newLog({}, { "m.log": "before\n" });
  for (const line of ["one\n", "two\n", "three\n", "a very long line\n", "end\n"]) file.write(line);
  await nextTurn();
  const found = names();
  expect(found[0]).toBe("m-2026-01-31T12-00-00.000.log");
  const text = found.map((name) => read(name).toString());
  expect(text).toEqual(["before\n", "one\ntwo\n", "three\n", "a very long line\n", "end\n"]);
});

test("backups beyond a number, or an age, are removed; other files stay", async () => {
  const present = { "m-notes.log": "", "other.log": "", "m-2026-01-01T00-00-00.000.log.gz": "" };
  const { clock, file, names } = newLog({ backupsMax: 2, ageDaysMax: 10 }, present);
  await nextTurn();
  expect(names()).toEqual(["m-notes.log", "m.log", "other.log"]);
  for (let day = 0; day < 5; day++) {
    clock.wallMs = BEGIN_MS + day * DAY_MS;
    file.write("0123456789");
    await nextTurn();
  }
  const backups = ["m-2026-02-03T12-00-00.000.log", "m-2026-02-04T12-00-00.000.log"];
  expect(names()).toEqual([...backups, "m-notes.log", "m.log", "other.log"]);
  clock.wallMs += 9.5 * DAY_MS;
  file.write("0123456789");
  await nextTurn();
  expect(names()).toEqual([
    ...["m-2026-02-04T12-00-00.000.log", "m-2026-02-14T00-00-00.000.log"],
    ...["m-notes.log", "m.log", "other.log"],
  ]);
});

test("backups are compressed and whole", async () => {
  const { file, names, read } = newLog({ isCompressed: true });
  for (let i = 0; i < 20; i++) file.write(`line ${i + 10}\n`);
  await until(() => names().every((name) => name === "m.log" || name.endsWith(".log.gz")));
  const backups = names().filter((name) => name !== "m.log");
  expect(backups).toHaveLength(19);
  expect(gunzipSync(read(backups[0]!)).toString()).toBe("line 10\n");
});

test("a backup is kept while its compressed copy is not durable", async () => {
  using syncs = spyOn(platformFiles, "sync");
  const { file, names } = newLog({ isCompressed: true });
  const plainBackups = () => names().filter((name) => /^m-.*\.log$/.test(name));
  const keptAtSync = [];
  syncs.mockImplementation((_descriptor, done) => {
    keptAtSync.push(plainBackups().length);
    done(null);
  });
  for (const line of ["line 10\n", "line 11\n"]) file.write(line);
  await until(() => plainBackups().length === 0);
  expect(keptAtSync).toEqual([1]);
});

test("a disk that takes a part of the lines keeps none of them", () => {
  const { names, read } = newLog({}, { "m.log": "" });
  const path = join(directories.at(-1)!, "m.log");
  const program = `
    import { RotatingFile } from ${JSON.stringify(join(import.meta.dir, "rotating-file.ts"))};
    const file = new RotatingFile(${JSON.stringify(path)}, { sizeBytesMax: 1e9, backupsMax: 0 });
    for (let i = 0; i < 9; i++) file.write("x".repeat(299) + "\\n");`;
  // A limit of the size of files stands in for the end of the disk: 1 or 2 times 512 bytes.
  const script = 'trap "" XFSZ; ulimit -f 2; exec "$0" -e "$1"';
  const run = Bun.spawnSync(["sh", "-c", script, process.execPath, program]);
  expect(run.stderr.toString()).toContain("EFBIG");
  expect(names()).toEqual(["m.log"]);
  const lines = read("m.log").toString().split("\n");
  expect(lines.pop()).toBe("");
  expect(lines.length).toBeGreaterThan(0);
  expect(new Set(lines.map(({ length }) => length))).toEqual(new Set([299]));
});
