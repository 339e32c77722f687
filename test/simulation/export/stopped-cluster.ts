/** Stops three simulated members at a random point of a workload, and exports them as the migration guide says. */
import { expect } from "bun:test";
import { memberPaths } from "../../../src/base/member-paths.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { UnappliedLog } from "../../../src/migrate/index.ts";
import { exportMember } from "../../../src/storage/offline/export/export-member.ts";
import { copyDirectory, withSmallFiles } from "../archive/disks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { restoreLive } from "../lifecycle/live-restore.ts";
import { ageOfCase, drawAge } from "../members/age.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { Cluster } from "../origins/cluster.ts";
import { addRoot, proposeRandom } from "./workload.ts";

export const SOURCE = memberPaths(DATA_DIRECTORY, "");
/** The commands for which an export may demand its remedy. */
const WITHOUT_EQUIVALENT = ["expiringWrite", "deadlineWrite", "raiseRevision"];
const STOPS = ["clean stop without clients", "clean stop under load", "kill under load"];

/** Returns a disk for each member, with its own files and with those for etcd in `targets`. */
export function stopAndExport(seed, peerUrls, targets) {
  const stop = STOPS[seed % STOPS.length];
  const result = { stop, neededRemedy: false, disks: null };
  const script = async (stage) => {
    const random = stage.world.random("export");
    stage.age = drawAge(stage.world, ageOfCase(seed));
    const cluster = new Cluster(stage, {});
    await cluster.start();
    // The simulated network ignores these URLs, but etcd will use them.
    for (const [at, { instance }] of cluster.machines.entries()) {
      const request = { ID: instance.member.memberId, peerURLs: [peerUrls[at]] };
      await cluster.call((services, call) => services.cluster.memberUpdate(request, call));
    }
    addRoot(cluster.leader);
    await cluster.flush();
    await stopDuringWorkload(cluster, random, stop);
    result.disks = exportAll(cluster, targets);
    if (result.disks !== null) return;
    expect(stop).toEndWith("under load");
    result.neededRemedy = true;
    await cluster.start();
    await stopAll(cluster, random, false);
    result.disks = exportAll(cluster, targets);
    expect(result.disks).not.toBeNull();
  };
  expectNoViolation(runOnStage({ seed }, (stage) => ({ run: () => script(stage) })));
  return result;
}

async function stopDuringWorkload(cluster, random, stop) {
  const { stage, site } = cluster;
  let excluded = [];
  let isRunning = true;
  const workload = (async () => {
    for (; isRunning; await stage.sleep(random.below(8))) {
      const serving = site.serving();
      if (serving.length > 0) proposeRandom(random, random.pick(serving), excluded);
    }
  })();
  await stage.sleep(300 + random.below(1000));
  if (stop.endsWith("without clients")) {
    isRunning = false;
    await stage.sleep(300);
    // The stops begin while an expiry is being replicated.
    const { node } = cluster.leader.member;
    for (let ms = 0; ms < 500 && node.commit() === node.lastIndex(); ms++) await stage.sleep(1);
  } else if (random.chance(0.25)) {
    void restoreLive(cluster.leader, { write() {} }, null, stage.nowMs + 2000);
    await stage.sleep(random.below(600));
  } else if (random.chance(0.7)) {
    // Otherwise almost every long uncommitted log would need the remedy, and etcd would never apply one.
    excluded = WITHOUT_EQUIVALENT;
    await stage.sleep(100);
  }
  await stopAll(cluster, random, stop.startsWith("kill"));
  isRunning = false;
  await workload;
}

function stopAll({ stage, machines }, random, isKill) {
  const spreadMs = random.pick([1, 30, 1500]);
  return Promise.all(
    machines.map(async (machine) => {
      await stage.sleep(random.below(spreadMs));
      machine.isDeployed = false;
      await (isKill ? machine.instance.kill() : machine.instance.stop());
    }),
  );
}

/** Returns null if an export demands the remedy. */
function exportAll({ machines }, targets) {
  // At this time no deadline has passed, so that etcd's state stays as it is.
  const clock = { wallMs: () => 0, monotonicMs: () => 0 };
  const disks = machines.map((machine, at) => {
    const disk = withSmallFiles(new FaultDisk());
    copyDirectory(machine.disk, disk, DATA_DIRECTORY);
    const before = checksums(disk, DATA_DIRECTORY);
    try {
      exportMember({ disk, clock, log() {}, source: SOURCE, target: memberPaths(targets[at], "") });
      return disk;
    } catch (error) {
      if (!(error instanceof UnappliedLog)) throw error;
      expect(disk.exists(targets[at])).toBe(false);
      return null;
    } finally {
      expect(checksums(disk, DATA_DIRECTORY)).toEqual(before);
    }
  });
  return disks.includes(null) ? null : disks;
}

function checksums(disk, path) {
  if (!disk.isDirectory(path)) return [`${path} ${Bun.hash(disk.contents(path))}`];
  return disk.list(path).flatMap((name) => checksums(disk, `${path}/${name}`));
}
