// Words that must not occur: the platform in the pure core, loose ends, home directories.

import { expect, test } from "bun:test";
import { pureFolders } from "./layers.ts";
import { isTestSupport, sourceFiles, trackedTextFiles } from "./source-files.ts";
import { codeOf, importsOf } from "./source-text.ts";

/** What a pure file may not name: time, chance, waiting and the platform come in as arguments. */
const impure: readonly RegExp[] = [
  /(?<![.\w])async\b/,
  /(?<![.\w])await\b/,
  /(?<![.\w])Promise\b/,
  /(?<![.\w])Date\b/,
  /(?<![.\w])performance\b/,
  /\bMath\.random\b/,
  /(?<![.\w])crypto\b/,
  /(?<![.\w])(?:set|clear)(?:Timeout|Interval|Immediate)\b/,
  /(?<![.\w])queueMicrotask\b/,
  /(?<![.\w])process\b(?!\s*[:(])/,
  /(?<![.\w])Bun\b(?!\.hash\b)/, // Its hash functions depend only on their arguments.
  /(?<![.\w])console\b/,
  /(?<![.\w])globalThis\b/,
];

test("pure folders name no time, chance, waiting or platform", () => {
  const wrong: string[] = [];
  for (const folder of pureFolders) {
    for (const { path, text } of sourceFiles(`src/${folder}`)) {
      const lines = codeOf(text).split("\n");
      for (const [index, line] of lines.entries()) {
        for (const word of impure) {
          const found = word.exec(line);
          if (found) wrong.push(`${path}:${index + 1}: ${found[0]}`);
        }
      }
      for (const { from, line } of importsOf(text)) {
        if (/^(?:node:|bun)/.test(from)) wrong.push(`${path}:${line}: imports ${from}`);
      }
    }
  }
  expect(wrong).toEqual([]);
});

/** Written in two halves so that this file does not hold them. */
const looseEnds = new RegExp(
  `\\b(?:${["TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK"].join("|")})\\b`,
);
/** A path inside somebody's home directory. */
const homeDirectories = /\/(?:home|Users)\/\w+\/|\/root\/\w/;
const registries = new RegExp(
  ["registry\\.", 'npmjs|"resolved": ', '"http|artifactory|verdaccio'].join(""),
);

function linesWith(pattern: RegExp, only: (path: string) => boolean): string[] {
  return trackedTextFiles()
    .filter(({ path, text }) => only(path) && pattern.test(text))
    .flatMap(({ path, text }) =>
      text
        .split("\n")
        .map((line, index) => ({ at: `${path}:${index + 1}`, found: pattern.exec(line) }))
        .filter(({ found }) => found !== null)
        .map(({ at, found }) => `${at}: ${found![0]}`),
    );
}

test("no loose ends", () => {
  expect(linesWith(looseEnds, (path) => /^(?:src|test|build|docs|tools)\//.test(path))).toEqual([]);
});

test("no tracked file names a home directory", () => {
  expect(linesWith(homeDirectories, () => true)).toEqual([]);
});

test("no host of a package registry in any tracked file", () => {
  expect(linesWith(registries, (path) => path !== "test/lint/banned.test.ts")).toEqual([]);
});

/** The command `cairn util` and its files. */
const namedUtil = /^src\/cli\/util\//;

test("no folder named for nothing in particular", () => {
  const vague = /(?:^|\/)(?:utils?|common|helpers?|misc|lib)\//;
  expect(
    trackedTextFiles()
      .map(({ path }) => path)
      .filter((path) => vague.test(path) && !namedUtil.test(path)),
  ).toEqual([]);
});

test("object literals are not packed into others to save lines", () => {
  const wrong: string[] = [];
  for (const folder of ["src", "test", "build"]) {
    for (const { path, text } of sourceFiles(folder, { tests: true })) {
      if (!text.includes("...{")) continue;
      for (const [index, line] of codeOf(text).split("\n").entries()) {
        if (line.includes("...{")) wrong.push(`${path}:${index + 1}: give each property its line`);
      }
    }
  }
  expect(wrong).toEqual([]);
});

test("files are kebab-case", () => {
  const wrong = sourceFiles("src", { tests: true })
    .filter(({ path }) => !/^[a-z0-9./-]+$/.test(path))
    .map(({ path }) => path);
  expect(wrong).toEqual([]);
});

test("named exports only", () => {
  const wrong = sourceFiles("src")
    .filter(({ text }) => text.includes("export default"))
    .filter(({ path, text }) => !isTestSupport(path) && /^export default\b/m.test(codeOf(text)))
    .map(({ path }) => path);
  expect(wrong).toEqual([]);
});

test("only the marks `long` and `needs` skip a test", () => {
  const wrong = ["src", "test", "build"]
    .flatMap((folder) => sourceFiles(folder, { tests: true }))
    .filter(({ path }) => !/^test\/support\/(marks|runner\/runner\.test)\.ts$/.test(path))
    .filter(({ text }) => /\.skipIf\(|\b(test|describe|concurrent)\.(skip|if|todo)\b/.test(text))
    .map(({ path }) => path);
  expect(wrong).toEqual([]);
});
