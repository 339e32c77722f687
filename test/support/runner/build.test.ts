import { expect, test } from "bun:test";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buildIfChanged } from "./build.ts";

test("the executable is built again only after a change or a failure", async () => {
  const root = mkdtempSync(join(tmpdir(), "cairn-build-"));
  const change = (path) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    appendFileSync(join(root, path), "x");
  };
  const builds = async (meanwhile = () => {}) => {
    let hasBuilt = false;
    const build = async () => {
      meanwhile();
      change("dist/cairn");
      hasBuilt = true;
      return true;
    };
    expect(await buildIfChanged(root, build)).toBe(true);
    return hasBuilt;
  };
  try {
    for (const path of ["src/a/b.ts", "src/a/b.ts", "build/c.ts", "package.json", "dist/cairn"]) {
      change(path);
      expect([path, await builds(), await builds()]).toEqual([path, true, false]);
    }
    change("test/d.ts");
    expect(await builds()).toBe(false);
    rmSync(join(root, "dist", "cairn"));
    expect(await buildIfChanged(root, async () => false)).toBe(false);
    expect(await builds(() => change("src/a/b.ts"))).toBe(true);
    expect(await builds()).toBe(true);
  } finally {
    rmSync(root, { recursive: true });
  }
});
