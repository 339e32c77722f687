// Starts of a member without the archive that claims to have all of its writes.

import { expect } from "bun:test";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { readStopFile, writeStopFile } from "../../../src/member/archive/stop-file.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { Cluster } from "../origins/cluster.ts";

const { test } = long;

const MANAGED = { "self-managed": true };
const omitArchive = ({ flags }) => Object.assign(flags, { archive: "" });
const moveArchive = ({ disk }) => {
  const place = { disk, dataDirectory: DATA_DIRECTORY };
  writeStopFile(place, { ...readStopFile(place), url: `${readStopFile(place).url}/previous` });
};

test.each([
  ["a clean stop, without --archive", MANAGED, omitArchive, ["has a record of a clean stop"]],
  ["a clean stop, with another archive", MANAGED, moveArchive, ["test://store/previous"]],
  ["a clean stop, with the same archive", MANAGED, () => {}, []],
  [
    "--archive-sync, without --archive",
    { "archive-sync": true },
    omitArchive,
    ["marked as complete"],
  ],
  ["backup mode, without --archive", {}, omitArchive, []],
])("the warnings of a start after %s", (_name, flags, change, expected) => {
  const warnings: string[] = [];
  const traceSink = (line: string) => line.includes("reuse their revisions") && warnings.push(line);
  const run = runOnStage({ seed: testSeed, traceSink }, (stage) => ({
    async run() {
      const cluster = new Cluster(stage, { size: 1, hasArchive: true });
      const [machine] = cluster.machines;
      machine.flags = { ...flags };
      await cluster.start();
      await cluster.flush();
      await cluster.stop();
      change(machine);
      await cluster.start();
    },
  }));
  expectNoViolation(run);
  expect(warnings).toEqual(expected.map((text) => expect.stringContaining(text)));
});
