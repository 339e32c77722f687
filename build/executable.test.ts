import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { cairnBinary } from "../test/support/cairn-command.ts";
import { needs } from "../test/support/marks.ts";
import { repositoryDirectory } from "../test/support/reference.ts";

const dist = join(repositoryDirectory, "dist");

// Otherwise builds in different folders are not identical.
needs({ "a build in dist": cairnBinary()?.startsWith(dist) }).test(
  "a build contains no path of the checkout",
  () => {
    for (const file of [cairnBinary(), join(dist, `member-thread-${Bun.version}.js`)]) {
      const contents = readFileSync(file);
      for (const folder of ["dist", "node_modules", "src"]) {
        expect([file, contents.includes(join(repositoryDirectory, folder))]).toEqual([file, false]);
      }
    }
  },
);
