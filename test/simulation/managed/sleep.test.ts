// Scripted stops of a whole cluster, after which members without data must wake it by themselves.

import { expect } from "bun:test";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { Bucket } from "../archive/bucket.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { Ledger } from "./ledger.ts";
import { Site } from "./site.ts";

const { test } = long;

const SETTLE_MS = 15_000;
const SLOW_REQUEST = { delayMs: 2000, outcome: "answered" };

test("followers record their stop although a check of the archive that began earlier finds it ahead", () => {
  const run = runOnStage({ seed: testSeed }, (stage) => ({
    async run() {
      const [bucket, ledger] = [new Bucket(stage, 10), new Ledger(stage, 3)];
      const site = new Site(
        stage,
        { founderCount: 3, dns: "none", hasArchive: true },
        bucket,
        ledger,
      );
      const machines = site.machines.slice(0, 3);
      for (const machine of machines) site.deploy(machine);
      await stage.sleep(SETTLE_MS);

      // A follower looks for the end of the archive soon after each start.
      const leader = site.leader();
      for (const machine of machines.filter((each) => each !== leader.machine)) {
        const checking = Promise.withResolvers();
        machine.instance.kill();
        bucket.traps.add((process, request) => {
          const { instance } = machine;
          if (process !== instance?.process || !instance.isServing) return null;
          if (!request.startsWith("list timelines/")) return null;
          checking.resolve();
          return SLOW_REQUEST;
        });
        await checking.promise;
      }

      // Only the leader learns that this write is committed.
      expect(await ledger.write(leader)).toBe(true);
      for (const one of machines)
        for (const other of machines) site.network.cut(one.name, other.name);
      for (const machine of machines) machine.isDeployed = false;
      const instances = site.instances();
      await Promise.all(instances.map((instance) => instance.stop()));
      expect(new Set(instances.map(({ member }) => member.node.raft.commit)).size).toBe(2);

      site.heal();
      for (const machine of machines) {
        site.swapDisk(machine, null);
        site.deploy(machine);
      }
      await stage.sleep(SETTLE_MS);
      expect(site.serving().length).toBe(3);
      expect(await ledger.checkWrites(site.leader(), Number.POSITIVE_INFINITY)).toBe(true);
    },
  }));
  expectNoViolation(run);
  expect(run.counts.has("stop reported a loss")).toBe(false);
});
