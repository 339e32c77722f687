import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withManualPaths } from "./manual-path.ts";

const scratch = mkdtempSync(join(tmpdir(), "cairn-manual-"));
afterAll(() => rmSync(scratch, { recursive: true }));

const TEXT = "See docs/guides/recovery.md#two-histories.";

test.each([
  ["release/etcd", "release"],
  ["git/node_modules/cairn-kv/lib/cairn", "git/node_modules/cairn-kv"],
  ["npm/node_modules/@cairn-kv/linux-x64/cairn", "npm/node_modules/cairn-kv"],
  [
    "pnpm/node_modules/.pnpm/x/node_modules/@cairn-kv/linux-x64/cairn",
    "pnpm/node_modules/cairn-kv",
  ],
  ["usr/bin/etcd", "usr/share/doc/cairn-kv"],
])("%s finds its manual in %s", (executable, root) => {
  const folder = join(scratch, root, "docs/getting-started");
  mkdirSync(folder, { recursive: true });
  expect(withManualPaths(TEXT, join(scratch, executable))).toBe(TEXT);
  writeFileSync(join(folder, "is-cairn-for-you.md"), "");
  expect(withManualPaths(TEXT, join(scratch, executable))).toBe(
    `See ${join(scratch, root, "docs/guides/recovery.md")}#two-histories.`,
  );
});
