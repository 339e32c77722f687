import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { findExecutable, startFailureText } from "./executable-path.ts";

const work = realpathSync(mkdtempSync(join(tmpdir(), "cairn-executable-")));
afterAll(() => rmSync(work, { recursive: true }));

const PLATFORM = `${process.platform}-${process.arch}`;
const MAIN = "node_modules/cairn-kv";
const BINARY = `node_modules/@cairn-kv/${PLATFORM}`;

/** Writes a project with a bundle and the given packages, and returns its directory. */
function project(versions: Record<string, string>, files: string[] = []): string {
  const directory = mkdtempSync(join(work, "project-"));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  };
  for (const [path, version] of Object.entries(versions)) {
    write(`${path}/package.json`, JSON.stringify({ version }));
  }
  for (const path of ["out/bundle.cjs", ...files]) write(path, "");
  return directory;
}

const find = (directory: string) =>
  findExecutable([undefined, "/no/such/file.js", join(directory, "out/bundle.cjs")], ["lib/cairn"]);

test("a bundle finds the executable in the package for the platform", () => {
  const directory = project({ [MAIN]: "1.2.3", [BINARY]: "1.2.3" });
  expect(find(directory)).toBe(join(directory, BINARY, "cairn"));
  const url = pathToFileURL(join(directory, "out/bundle.cjs")).href;
  expect(findExecutable([url], [])).toBe(join(directory, BINARY, "cairn"));
});

test("the executable of a git install is preferred to a package for the platform", () => {
  const directory = project({ [MAIN]: "1.2.3", [BINARY]: "1.2.3" }, [`${MAIN}/lib/cairn`]);
  expect(find(directory)).toBe(join(directory, MAIN, "lib/cairn"));
});

test("the error names the file to install if the executable is missing or outdated", () => {
  const file = `cairn-kv-${PLATFORM}-1.2.3.tgz`;
  expect(() => find(project({ [MAIN]: "1.2.3" }))).toThrow(file);
  const outdated = project({ [MAIN]: "1.2.3", [BINARY]: "1.2.2" });
  expect(() => find(outdated)).toThrow("has version 1.2.2");
  expect(() => findExecutable([undefined], [])).toThrow("cannot find the package cairn-kv");
});

test("only on Lambda, the error for a missing package mentions the layer", () => {
  const calls = [() => findExecutable([undefined], []), () => find(project({ [MAIN]: "1.2.3" }))];
  for (const call of calls) expect(call).not.toThrow("layer");
  process.env.LAMBDA_TASK_ROOT = "/var/task";
  try {
    for (const call of calls) expect(call).toThrow("--prefix layer/nodejs");
  } finally {
    delete process.env.LAMBDA_TASK_ROOT;
  }
});

test("the package is chosen by the C library, and the other one is a fallback", () => {
  const both = project({ [MAIN]: "1.2.3", [BINARY]: "1.2.3", [`${BINARY}-musl`]: "1.2.3" });
  const on = (isMusl: boolean, directory: string) =>
    findExecutable([join(directory, "out/bundle.cjs")], [], () => isMusl);
  expect(on(true, both)).toBe(join(both, `${BINARY}-musl/cairn`));
  expect(on(false, both)).toBe(join(both, BINARY, "cairn"));
  expect(on(true, project({ [MAIN]: "1.2.3", [BINARY]: "1.2.3" }))).toEndWith(`${BINARY}/cairn`);
  expect(() => on(true, project({ [MAIN]: "1.2.3" }))).toThrow(`${PLATFORM}-musl-1.2.3.tgz`);
});

test("an executable that cannot be run is blamed on the C library, or on file tracing", () => {
  const error = Object.assign(new Error("spawn ENOENT"), { code: "ENOENT" });
  expect(startFailureText(import.meta.path, error, () => true)).toMatch(/than musl.*-musl/);
  expect(startFailureText("/no/such/file", error)).toContain("outputFileTracingIncludes");
});

test("an executable that may not be run is explained with the remedy", () => {
  const error = { code: "EACCES", message: "spawn cairn EACCES" };
  expect(startFailureText("cairn", error)).toMatch(/^spawn cairn EACCES.*chmod 755/);
});
