import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { directoryOfUrl, findDirectory } from "./directory-url.ts";

const root = mkdtempSync(join(tmpdir(), "cairn-directory-url-"));
afterAll(() => rmSync(root, { recursive: true }));

test.each([
  ["file:///missing/my%20backup/", "/missing/my backup"],
  ["file:///missing/my backup", "/missing/my backup"],
  ["file:///missing/gr%C3%BC%C3%9Fe%23", "/missing/grüße#"],
  ["file:///missing/100%", "/missing/100%"],
  ["file://localhost/missing", "/missing"],
  ["file:/missing", "/missing"],
  ["file:///", "/"],
  ["file:///missing/a#1", "/missing/a#1"],
  ["file:///missing/a?b", "/missing/a?b"],
  ["file://host/missing", null],
  ["file:missing", null],
  ["s3://bucket/a", null],
])("%s names %p", (url, directory) => {
  expect(directoryOfUrl(url)).toBe(directory);
});

test.each(["my%20backup", "a#1"])(
  "the directory %s of an earlier release is found",
  async (name) => {
    mkdirSync(join(root, name));
    mkdirSync(join(root, "my backup"), { recursive: true });
    expect(await findDirectory(`file://${root}/${name}`)).toBe(join(root, name));
  },
);
