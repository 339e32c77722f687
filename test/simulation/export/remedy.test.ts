// Kills that are too rare for the random stops: just before another file replaces a member's database.

import { expect } from "bun:test";
import { memberPaths } from "../../../src/base/member-paths.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { exportMember } from "../../../src/storage/offline/export/export-member.ts";
import { long } from "../../support/marks.ts";
import { copyDirectory, withSmallFiles } from "../archive/disks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { restoreLive } from "../lifecycle/live-restore.ts";
import { Cluster } from "../origins/cluster.ts";
import { SOURCE } from "./stopped-cluster.ts";

function copyOf(disk) {
  const copy = withSmallFiles(new FaultDisk());
  copyDirectory(disk, copy, SOURCE.dataDirectory);
  return copy;
}

for (const cause of ["is a restore", "installing a snapshot"]) {
  long.test(`the remedy works after the error "${cause}"`, async () => {
    const script = async (stage) => {
      const cluster = new Cluster(stage, {});
      const { clock } = cluster;
      const target = memberPaths("/etcd", "");
      const exportFrom = (disk) =>
        exportMember({ disk: copyOf(disk), clock, log() {}, source: SOURCE, target });
      await cluster.start();
      await cluster.write();
      await cluster.flush();
      const { follower } = cluster;
      let interrupted = null;
      cluster.site.onStart = ({ machine, disk }) => {
        const rename = disk.rename.bind(disk);
        disk.rename = (from, to) => {
          if (machine === follower && to === SOURCE.databasePath) interrupted ??= copyOf(disk);
          rename(from, to);
        };
      };
      await cluster.stop([follower]);
      // A member that misses a restore gets a snapshot instead.
      if (cause === "is a restore") await cluster.start();
      expect(
        await restoreLive(cluster.leader, { write() {} }, null, stage.nowMs + 60_000),
      ).toBeNull();
      await cluster.start();
      await cluster.until("the new database", () => interrupted !== null);
      await cluster.stop();
      follower.disk = interrupted;
      expect(() => exportFrom(interrupted)).toThrow(new RegExp(`${cause}.*start all members`));

      await cluster.start();
      await cluster.check();
      await cluster.stop();
      for (const machine of cluster.machines) exportFrom(machine.disk);
    };
    expectNoViolation(runOnStage({ seed: testSeed }, (stage) => ({ run: () => script(stage) })));
  });
}
