// The manifests and both builds of the libraries, without an installation. `npm run packages:matrix` installs them.
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeLibrary } from "../../../build/client/main.ts";
import {
  archiveManifest,
  mainManifest,
  platformManifest,
} from "../../../build/package/manifests.ts";
import { PACKAGE_TARGETS, TARGETS } from "../../../build/targets.ts";
import manifest from "../../../package.json" with { type: "json" };
import { MemberError } from "../../../src/client/embed/index.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-libraries-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("no manifest makes a package manager download another package", () => {
  const platforms = TARGETS.map((target) => platformManifest(manifest, target));
  const fieldsOf = (each) => Object.keys(each).filter((field) => /dependencies/i.test(field));
  const packed = [mainManifest(manifest), archiveManifest(manifest), ...platforms];
  expect(packed.flatMap(fieldsOf)).toEqual([]);
  expect(fieldsOf(manifest)).toEqual(["devDependencies"]);
});

test("published packages name their repository, and the main one depends on the executables", () => {
  const added = {
    repository: { url: "git+https://example.com/a.git" },
    publishConfig: { access: "public" },
  };
  const published = { ...manifest, ...added };
  const platforms = PACKAGE_TARGETS.map((target) => platformManifest(published, target));
  for (const each of [mainManifest(published), ...platforms]) expect(each).toMatchObject(added);
  expect(mainManifest(published).optionalDependencies).toEqual(
    Object.fromEntries(platforms.map(({ name, version }) => [name, version])),
  );
});

test("each platform and C library has a package of its own", () => {
  const packages = PACKAGE_TARGETS.map((target) => platformManifest(manifest, target));
  expect(new Set(packages.map(({ name }) => name)).size).toBe(packages.length);
  expect(packages.filter(({ libc }) => libc?.[0] === "musl").map(({ name }) => name)).toEqual([
    "@cairn-kv/linux-x64-musl",
    "@cairn-kv/linux-arm64-musl",
  ]);
});

test("the command of a git install is a committed file that every package manager packs", () => {
  expect(manifest.files).toContain(manifest.bin.cairn);
  expect(readFileSync(join(repositoryDirectory, manifest.bin.cairn), "utf8")).toStartWith("#!");
});

test("Yarn extracts every package that may contain the executable", () => {
  const packages = [manifest, archiveManifest(manifest), platformManifest(manifest, TARGETS[0])];
  for (const each of packages) expect(each.preferUnplugged).toBe(true);
});

test("both builds have the same exports and recognize each other's errors", async () => {
  for (const name of ["main", "client", "member"]) await writeLibrary(name, directory, "cjs");
  const required = require(join(directory, "client.cjs"));
  const imported = await import("../../../src/client/public/index.ts");
  expect(Object.keys(required).sort()).toEqual(Object.keys(imported).sort());
  const names = Object.keys(imported).filter((name) => name.endsWith("Error"));
  for (const name of names) {
    const error = new required[name]("message");
    const matches = names.filter((other) => error instanceof imported[other]);
    // A bad cursor is a bad argument, so its error is a TypeError.
    expect(new Set(matches)).toEqual(new Set([name, name === "CursorError" ? name : "KvError"]));
  }
  class Own extends imported.KvError {}
  expect(new required.KvError("FAILED", "") instanceof Own).toBe(false);
  expect(new Own("FAILED", "") instanceof Own).toBe(true);
  for (const other of [null, "text", new Error()]) expect(other instanceof Own).toBe(false);
  for (const other of [null, "text", {}]) expect(other instanceof required.KvError).toBe(false);

  expect(require(join(directory, "main.cjs"))).toMatchObject({
    Kv: required.Kv,
    open: expect.any(Function),
  });
  const member = join(directory, "member.cjs");
  expect(new (require(member).MemberError)("") instanceof MemberError).toBe(true);
  // A member's clients and entries must be instances of the classes that cairn-kv/client exports.
  expect(readFileSync(member, "utf8").includes('require("./client.cjs")')).toBe(true);
  expect(readFileSync(member, "utf8").includes(repositoryDirectory)).toBe(false);
});
