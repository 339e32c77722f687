// The manual says exactly which drafts of the console stay out of the browser's storage.

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { looksSensitive } from "../../../src/console/page/text/sensitive.ts";
import { repositoryDirectory } from "../../support/reference.ts";

test("the manual lists what keeps a draft in memory, and names a credential that is stored", () => {
  const page = readFileSync(join(repositoryDirectory, "docs/reference/console.md"), "utf8");
  const [words, names, stored] = /one of these words(.*?)\(also.*?So does(.*?)Any other(.*?)\n/s
    .exec(page)
    .slice(1)
    .map((part) => Array.from(part.matchAll(/`(.*?)`/g), ([, code]) => code));
  expect([words.length, names.length, stored.length]).toEqual([9, 4, 1]);
  expect(words.filter((word) => !looksSensitive("a", [word.toUpperCase()]))).toEqual([]);
  expect(names.filter((name) => !looksSensitive(`a${name}`, []))).toEqual([]);
  expect(looksSensitive("a", stored)).toBe(false);
});
