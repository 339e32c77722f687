import { afterAll, expect, spyOn } from "bun:test";
import * as fs from "node:fs";
import {
  closeSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "../../../test/support/marks.ts";
import { BunDisk } from "./bun-disk.ts";
import { waitForFreedSpace } from "./free-space.ts";

const directory = realpathSync(mkdtempSync(join(tmpdir(), "cairn-free-space-")));
afterAll(() => rmSync(directory, { recursive: true }));
const disk = new BunDisk();
const onLinux = needs("linux").test;

function create(name, sizeBytes = 2 << 20) {
  const path = join(directory, name);
  writeFileSync(path, new Uint8Array(sizeBytes).fill(1));
  return path;
}

/** Returns the names of the files in the directory that this process has open. */
function openFiles() {
  const targets = readdirSync("/proc/self/fd").map((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`);
    } catch {
      return "";
    }
  });
  const inside = targets.filter((target) => target.startsWith(directory));
  return inside.map((target) => target.slice(directory.length + 1));
}

onLinux.each([
  ["is removed", (path) => disk.remove(path)],
  ["is replaced", (path) => disk.rename(create("replacement", 10), path)],
  [
    "is closed after its removal",
    (path) => {
      const file = disk.open(path);
      rmSync(path);
      file.close();
    },
  ],
])("the space of a large file that %s is freed on another thread", async (_, release) => {
  // Files are closed one at a time, so the second one is certain to be open until a later turn.
  for (const path of [create("first"), create("second"), create("small", 10)]) release(path);
  expect(openFiles().filter((name) => !name.startsWith("first"))).toEqual(["second (deleted)"]);
  await waitForFreedSpace();
  expect(openFiles()).toEqual([]);
});

const isOnExt4OrXfs = [0xef53, 0x58465342].includes(fs.statfsSync(directory).type);

needs({ "ext4 or XFS": isOnExt4OrXfs }).test(
  "a removed file shrinks in steps of 2 MiB",
  async () => {
    using truncate = spyOn(fs, "ftruncate");
    disk.remove(create("steps", 5 << 20));
    await waitForFreedSpace();
    expect(truncate.mock.calls.map(([, sizeBytes]) => sizeBytes)).toEqual([3 << 20, 1 << 20, 0]);
  },
);

onLinux("a removed file stays whole for its readers and other names", async () => {
  const reader = openSync(create("read"), "r");
  const link = join(directory, "link");
  linkSync(create("linked"), link);
  const writer = disk.open(create("written"));
  const copy = openSync(writer.path, "r");
  for (const name of ["read", "linked", "written"]) disk.remove(join(directory, name));
  writer.close();
  await waitForFreedSpace();
  const sizes = [reader, link, copy].map((file) => readFileSync(file).length);
  expect(sizes).toEqual([2 << 20, 2 << 20, 2 << 20]);
  for (const descriptor of [reader, copy]) closeSync(descriptor);
});

onLinux("a failed rename leaves its target intact", () => {
  const path = create("target");
  expect(() => disk.rename(join(directory, "missing"), path)).toThrow("no such file");
  expect([openFiles(), Bun.file(path).size]).toEqual([[], 2 << 20]);
});

onLinux("the large files of a removed directory are freed on another thread", async () => {
  mkdirSync(join(directory, "copy", "snap"), { recursive: true });
  for (const name of ["copy/snap/a", "copy/snap/b"]) create(name);
  symlinkSync(create("outside"), join(directory, "copy", "link"));
  disk.remove(join(directory, "copy"));
  expect(disk.exists(join(directory, "copy"))).toBe(false);
  expect(openFiles().length).toBeGreaterThan(0);
  await waitForFreedSpace();
  expect([openFiles(), Bun.file(join(directory, "outside")).size]).toEqual([[], 2 << 20]);
});
