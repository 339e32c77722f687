import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { cairnBinary } from "../test/support/cairn-command.ts";
import { repositoryDirectory } from "../test/support/reference.ts";

const dist = join(repositoryDirectory, "dist");

// Otherwise builds in different folders are not identical.
test.skipIf(!cairnBinary()?.startsWith(dist))("a build contains no path of the checkout", () => {
  for (const file of [cairnBinary(), join(dist, `member-thread-${Bun.version}.js`)]) {
    const contents = readFileSync(file);
    for (const folder of ["dist", "node_modules", "src"]) {
      expect([file, contents.includes(join(repositoryDirectory, folder))]).toEqual([file, false]);
    }
  }
});
