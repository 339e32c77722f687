// The first leader of a restored cluster raises the revision, although each member has planned another one.

import { expect } from "bun:test";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { recordPlannedRaise } from "../../../src/storage/start/restored-revision.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { Cluster } from "./cluster.ts";

const { test } = long;

const PLANNED = [1e12, 2.5e12, 4.25e12];

/** Restores three members, of which the first `count` plan a raise. The others are like those of an older release. */
function withRestored(count, scenario) {
  const run = async (stage) => {
    const cluster = new Cluster(stage, { size: 1 });
    await cluster.start();
    await cluster.write();
    const from = cluster.leader.member.state.store.revision();
    const bytes = await cluster.saveSnapshot();
    cluster.onRestored = ({ disk }, i) => {
      if (i < count)
        recordPlannedRaise(disk, `${DATA_DIRECTORY}/member/wal`, { from, to: PLANNED[i] });
    };
    await cluster.restoreSnapshot(bytes);
    const revisions = async () => {
      await cluster.check();
      return cluster.machines.map(({ instance }) => instance.member.state.store.revision());
    };
    await scenario(cluster, revisions, from);
  };
  expectNoViolation(runOnStage({ seed: testSeed }, (stage) => ({ run: () => run(stage) })));
}

async function electOthers(cluster) {
  const first = cluster.leader.machine;
  for (const machine of cluster.machines) if (machine !== first) await cluster.elect(machine);
}

test("all members take the first leader's revision, and no later leader or restart raises it again", () => {
  withRestored(3, async (cluster, revisions) => {
    const expected = Array(3).fill(PLANNED[cluster.machines.indexOf(cluster.leader.machine)]);
    expect(await revisions()).toEqual(expected);
    await electOthers(cluster);
    await cluster.stop();
    await cluster.start();
    expect(await revisions()).toEqual(expected);
  });
});

test("members agree if only one has planned a raise, which never follows a write", () => {
  withRestored(1, async (cluster, revisions, from) => {
    const start = cluster.leader.machine === cluster.machines[0] ? PLANNED[0] : from;
    await cluster.write();
    await electOthers(cluster);
    expect(await revisions()).toEqual(Array(3).fill(start + 2));
  });
});
