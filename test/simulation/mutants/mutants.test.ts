// The mutants run only on request, so nothing else would notice that a change of the source has outdated one.

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { raftMutants } from "../../../src/raft/testing/mutants.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { archiveMutants } from "../archive/mutants.ts";
import { diskMutants } from "../disk/mutants.ts";
import { planMutants } from "../enumeration/mutants.ts";
import { lifecycleMutants } from "../lifecycle/mutants.ts";
import { managedMutants } from "../managed/mutants.ts";
import { sharingMutants } from "../sharing/mutants.ts";
import { witnessMutants } from "../witness/mutants.ts";
import { ageMutants } from "./age-mutants.ts";
import { guards } from "./guards.ts";
import { incidents } from "./incidents.ts";

const mutants = [
  ...incidents,
  ...guards,
  ...ageMutants,
  ...archiveMutants,
  ...managedMutants,
  ...lifecycleMutants,
  ...diskMutants,
  ...sharingMutants,
  ...witnessMutants,
  ...planMutants,
  ...raftMutants,
];

test("every edit of a mutant matches the source exactly once", () => {
  const edits = mutants.flatMap((it) => it.edits);
  const outdated = edits.filter(({ file, from }) => {
    return readFileSync(join(repositoryDirectory, "src", file), "utf8").split(from).length !== 2;
  });
  expect(edits.length).toBeGreaterThan(30);
  expect(outdated.map(({ file, from }) => `${file}: ${from}`)).toEqual([]);
});

test("every test that a mutant names exists", () => {
  const tests = mutants.flatMap((it) => it.test ?? []);
  const missing = tests.filter(({ file, name }) => {
    return !readFileSync(join(repositoryDirectory, file), "utf8").includes(name);
  });
  expect(tests.length).toBeGreaterThan(0);
  expect(missing).toEqual([]);
});
