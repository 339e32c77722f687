import { expect, test } from "bun:test";
import { execFileSync } from "node:child_process";
import { long } from "./marks.ts";
import { repositoryDirectory } from "./reference.ts";
import { isReleaseTried, RELEASE_OF_PROTOCOL, RELEASES } from "./releases.ts";

test("a run tries every release only if that is requested", () => {
  const tried = (selection) => RELEASES.filter((commit) => isReleaseTried(commit, selection));
  expect(tried("all")).toEqual(RELEASES);
  expect(new Set(tried(""))).toEqual(new Set([RELEASES[0], ...Object.values(RELEASE_OF_PROTOCOL)]));
  expect(() => tried("1")).toThrow('CAIRN_RELEASES must be "all"');
});

function protocolOf(commit) {
  const args = ["grep", "-h", "^export const PROTOCOL = ", commit, "--", "src/peer"];
  return /\d+/.exec(execFileSync("git", args, { cwd: repositoryDirectory, encoding: "utf8" }))[0];
}

long.needs(`commit ${RELEASES.at(-1)}`).test("every released peer protocol is tried", () => {
  const protocols = new Set(RELEASES.map(protocolOf));
  expect(new Set(Object.keys(RELEASE_OF_PROTOCOL))).toEqual(protocols);
  for (const [protocol, commit] of Object.entries(RELEASE_OF_PROTOCOL)) {
    expect(protocolOf(commit)).toBe(protocol);
  }
});
