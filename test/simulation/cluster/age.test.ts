// The random simulations with counters that outgrow 32 bits. Their other seeds include old clusters too.

import { expect, test } from "bun:test";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { runArchiveSeed } from "../archive/run.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { runDiskSeed } from "../disk/run.ts";
import { runLifecycleSeed } from "../lifecycle/run.ts";
import { LinkedCluster } from "../links/linked-cluster.ts";
import { runManagedSeed } from "../managed/run.ts";
import { drawAge } from "../members/age.ts";
import { runSharingSeed } from "../sharing/run.ts";
import { SimWorld } from "../world/sim-world.ts";
import { runSeed } from "./sim-run.ts";

const COUNTERS = ["index", "term", "revision"];
const SEEDS_MAX = 5;

/** Yields the seeds that begin so close to the boundary that most of a short run lies beyond it. */
function* closeSeeds() {
  for (let seed = testSeed; ; seed++) {
    const { boundary, start } = drawAge(new SimWorld(seed), 32);
    const isClose = start.index >= boundary - 10 && start.revision >= boundary - 3;
    if (isClose && start.term === boundary - 1) yield seed;
  }
}

/** Tries seeds until all counters have crossed the boundary. `run` returns those that did. */
function runUntilCrossed(run, counters = COUNTERS) {
  const crossed = new Set();
  for (const seed of closeSeeds().take(SEEDS_MAX)) {
    for (const name of run(seed)) crossed.add(name);
    if (crossed.size === counters.length) break;
  }
  expect(crossed).toEqual(new Set(counters));
}

function runClients(focus, durationMs) {
  runUntilCrossed((seed) => {
    const { violations, crossed } = runSeed({ seed, age: 32, focus, durationMs });
    expect(violations).toEqual([]);
    return crossed;
  });
}

long.test("an old cluster keeps its promises to clients and watchers", () =>
  runClients("lagging", 5000),
);

test("an old cluster can be restored to any entry and revision", () => runClients("archive", 2000));

long.test.each([
  ["an old cluster passes the simulation of the archive", runArchiveSeed, COUNTERS],
  ["an old cluster passes the simulation of self-management", runManagedSeed, COUNTERS],
  ["an old cluster passes the simulation of recoveries", runLifecycleSeed, COUNTERS],
  ["an old cluster passes the simulation of bad disks", runDiskSeed, COUNTERS],
  // A shared store has no elections.
  [
    "an old cluster passes the simulation of a shared bucket",
    runSharingSeed,
    ["index", "revision"],
  ],
])("%s", (_, runStage, counters) => {
  runUntilCrossed((seed) => {
    const run = runStage({ seed, age: 32 });
    expectNoViolation(run);
    return counters.filter((name) => run.counts.has(`crossed: ${name}`));
  }, counters);
});

test("an old cluster replicates over the real peer transport", () => {
  runUntilCrossed((seed) => {
    const cluster = new LinkedCluster(3, { seed, age: 32, roundTripMs: 1, narrowRate: 4 });
    for (let count = 0; count < 60; count++) cluster.put(count % 3, 50);
    cluster.run(1);
    expect(cluster.writes.filter(({ ok }) => ok)).toHaveLength(60);
    return cluster.age.crossed();
  });
});
