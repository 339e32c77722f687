import { expect } from "bun:test";
import { execSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { needs } from "../../../../test/support/marks.ts";
import { memberPaths } from "../../../base/member-paths.ts";
import { accessProblemOf } from "./file-access.ts";

const SETUP = `umask 077; mkdir -p member/snap member/wal
touch member/snap/db member/snap/1.snap member/wal/0.wal member/wal/1.wal; chown -R 54321:54321 .`;

for (const [change, path] of [
  ["true", null],
  ["chown -R 0:0 .", null],
  ["chown 0 .; chmod 770 .", null],
  ["chown 0 member/snap/db; chmod 660 member/snap/db", null],
  ["chown 0:0 member/wal/0.wal; chmod 644 member/wal/0.wal", null],
  ["chown -R 0:0 member", "/member"],
  ["chown -R 0:0 member; chmod -R go+rX member", "/member"],
  ["chown 0:0 .", ""],
  ["chown 0:0 member/snap/db; chmod 660 member/snap/db", "/member/snap/db"],
  ["chgrp -R 0 .; chown 0 member/snap/db; chmod 660 member/snap/db", "/member/snap/db"],
  ["chmod 400 member/snap/db", "/member/snap/db"],
  ["chmod 600 member/wal", "/member/wal"],
  ["chown 0:0 member/snap/1.snap", "/member/snap/1.snap"],
  ["chown 0:0 member/wal/0.wal", "/member/wal/0.wal"],
  ["chmod 400 member/wal/1.wal", "/member/wal/1.wal"],
]) {
  needs("root").test(`root judges the files for the member's user after: ${change}`, () => {
    const cwd = mkdtempSync(`${tmpdir()}/cairn-access-`);
    try {
      execSync(`${SETUP}; ${change}`, { cwd });
      expect(accessProblemOf(memberPaths(cwd, ""))).toEqual(
        path === null ? null : expect.stringContaining(`${cwd}${path} belongs to`),
      );
    } finally {
      rmSync(cwd, { recursive: true });
    }
  });
}
