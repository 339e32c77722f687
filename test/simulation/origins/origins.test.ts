// Crosses every origin of a cluster's data with every ordinary sequel.

import { isTried, testSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { ageOfCase, drawAge } from "../members/age.ts";
import { Cluster } from "./cluster.ts";
import { ORIGINS, restoreSnapshot } from "./origins.ts";

const { test } = long;

const SEQUELS: [name: string, (cluster: Cluster) => Promise<void>][] = [
  ["a restart", (cluster) => cluster.stop().then(() => cluster.start())],
  ["a new member", (cluster) => cluster.growTo(cluster.machines.length + 1)],
  [
    "a replaced member",
    (cluster) => cluster.growTo(3).then(() => cluster.replace(cluster.follower)),
  ],
  ["a restored snapshot", restoreSnapshot],
];

for (const [row, [origin, setup, createData]] of ORIGINS.entries()) {
  for (const [column, [sequel, runSequel]] of SEQUELS.entries()) {
    if (!isTried(row + column)) continue;
    test(`all members have the same keys after ${origin} and ${sequel}`, () => {
      const run = runOnStage({ seed: testSeed }, (stage) => ({
        async run() {
          stage.age = drawAge(stage.world, ageOfCase(row + column));
          const cluster = new Cluster(stage, setup);
          await cluster.start();
          await cluster.write();
          await cluster.flush();
          await createData(cluster);
          await cluster.check();
          await cluster.write();
          await runSequel(cluster);
          await cluster.check();
          await cluster.write();
          await cluster.check();
        },
      }));
      expectNoViolation(run);
    });
  }
}
