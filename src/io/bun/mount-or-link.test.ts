import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { moveTree } from "../directories.ts";
import { BunDisk } from "./bun-disk.ts";
import { isMountOrLink, parseMountPoints } from "./mount-or-link.ts";

test("the mount table is read with its escapes", () => {
  const table = "36 35 98:0 /a /mnt/fast\\040disk rw - ext4 /dev/sdb rw\n";
  expect(parseMountPoints(table)).toEqual(["/mnt/fast disk"]);
});

test("a link to a directory stays in place when its files are moved", () => {
  const root = mkdtempSync(join(tmpdir(), "cairn-link-"));
  try {
    for (const name of ["member", "fast"]) mkdirSync(`${root}/${name}`);
    symlinkSync(`${root}/fast`, `${root}/member/wal`, "junction");
    writeFileSync(`${root}/fast/0.wal`, "log");
    moveTree(new BunDisk(), `${root}/member`, `${root}/aside`);
    expect(readdirSync(`${root}/aside/wal`)).toEqual(["0.wal"]);
    expect(readdirSync(`${root}/fast`)).toEqual([]);
    const paths = ["member/wal", "aside/wal", "missing"].map((name) => `${root}/${name}`);
    expect(paths.map(isMountOrLink)).toEqual([true, false, false]);
  } finally {
    rmSync(root, { recursive: true });
  }
});
