// A second cluster is founded while the disks of the original one are unavailable. Then some of them return.

import { expect } from "bun:test";
import { hexId } from "../../../src/base/hex-id.ts";
import { writeLastRestore } from "../../../src/database/index.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { peerUrlOf, Site } from "./site.ts";

const { test } = long;

const SETTLE_MS = 6000;
const RESTORE = { id: "image", index: 1, previousRevision: 1, revision: 2 };

/** The second cluster runs on all machines when the scenario begins. */
function withTwoClusters(founderCount: number, scenario): void {
  let isComplete = false;
  const run = runOnStage({ seed: testSeed }, (stage) => ({
    async run() {
      const profile = { founderCount, dns: "none", hasArchive: false };
      const site = new Site(stage, profile, null, { watch() {} });
      const machines = site.machines.slice(0, founderCount);
      const found = async () => {
        for (const machine of machines) site.deploy(machine);
        while (site.serving().length < founderCount) await stage.sleep(250);
      };
      await found();
      const originalId = hexId(site.leader().member.clusterId);
      const disks = machines.map((machine) => site.swapDisk(machine, null));
      await found();
      const memberAt = (at: number) => machines[at].instance.member;
      await scenario({
        site,
        originalId,
        memberAt,
        async returnDisks(...indexes: number[]) {
          for (const at of indexes) site.swapDisk(machines[at], disks[at]);
          await stage.sleep(SETTLE_MS);
        },
        async restart(...indexes: number[]) {
          for (const at of indexes) machines[at].instance.kill();
          await stage.sleep(SETTLE_MS);
        },
        stopped: () =>
          [...machines.keys()].filter((at) => memberAt(at).parts.fence.writeRejection !== null),
      });
      isComplete = true;
    },
  }));
  expectNoViolation(run);
  expect(isComplete).toBe(true);
}

test("the stop spreads, survives a restart, and ends with --ignore-cluster", () => {
  withTwoClusters(5, async ({ site, originalId, returnDisks, restart, stopped }) => {
    const isolate = (name: string) => {
      for (const other of ["m2", "m3", "m4"]) site.network.cut(name, other);
    };
    isolate("m1");
    await returnDisks(2, 3, 4);
    expect(stopped()).toEqual([0, 1]);
    isolate("m0");
    await restart(0, 1);
    expect(stopped()).toEqual([0, 1]);
    site.heal();
    site.ignoredClusters = [originalId];
    await restart(0);
    expect(stopped()).toEqual([1]);
    await restart(1);
    expect(stopped()).toEqual([]);
    // The flag is no longer needed once the other cluster is gone.
    isolate("m0");
    isolate("m1");
    site.ignoredClusters = [];
    await restart(0, 1);
    expect(stopped()).toEqual([]);
  });
});

test("the original cluster does not yield to a later one", () => {
  withTwoClusters(3, async ({ memberAt, returnDisks, stopped }) => {
    await returnDisks(0);
    expect(memberAt(0).edge.manager.otherCluster()).toBeDefined();
    expect(memberAt(1).node.leader()).not.toBe(0n);
    expect(stopped()).toEqual([]);
    await returnDisks(1);
    expect(stopped()).toEqual([2]);
  });
});

test("a recovered cluster does not yield", () => {
  withTwoClusters(3, async ({ site, memberAt, returnDisks, restart, stopped }) => {
    site.machines[0].flags = { "force-new-cluster": true };
    await Promise.all([restart(0), returnDisks(1, 2)]);
    expect(memberAt(0).edge.manager.otherCluster()).toBeDefined();
    expect(stopped()).toEqual([]);
  });
});

test("a member without a record of a founding, as after a wake or an upgrade, does not yield", () => {
  withTwoClusters(3, async ({ site, memberAt, returnDisks, restart, stopped }) => {
    site.machines[0].disk.remove(`${DATA_DIRECTORY}/member/founding.json`);
    await Promise.all([restart(0), returnDisks(1, 2)]);
    expect(memberAt(0).edge.manager.otherCluster()).toBeDefined();
    expect(stopped()).toEqual([]);
  });
});

test("a member no longer yields once it has applied a restore", () => {
  withTwoClusters(3, async ({ site, memberAt, returnDisks, stopped }) => {
    await returnDisks(1, 2);
    expect(stopped()).toEqual([0]);
    writeLastRestore(memberAt(0).state.storage.database, RESTORE);
    memberAt(0).state.membership.restores.reload();
    await site.stage.sleep(SETTLE_MS);
    expect(stopped()).toEqual([]);
  });
});

test("only a current member can pass a stop on", () => {
  withTwoClusters(3, async ({ site, memberAt, stopped }) => {
    const tell = (id: bigint) => {
      const caller = { id, name: "m1", peerUrls: [peerUrlOf("m1")] };
      const { clusterId } = memberAt(0);
      site.machines[0].instance.respond({ caller, isApplying: false, clusterId, yieldsTo: 7n });
    };
    tell(1n);
    expect(stopped()).toEqual([]);
    tell(memberAt(1).memberId);
    expect(stopped()).toEqual([0]);
  });
});
