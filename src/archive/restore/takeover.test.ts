import { expect, test } from "bun:test";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { MachineFixture } from "../../state/machine/testing/machine-fixture.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { TEST_TOOLS } from "../testing/archived-log.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";
import { restoreDatabase } from "./restore-database.ts";

test("a takeover includes the writes that were archived during its restore", async () => {
  const clock = new SimClock();
  const archive = new ArchiveFiles(new FaultStore(clock), TEST_TOOLS, clock);
  const cluster = new ScriptedCluster(archive);
  await cluster.begin("first", true);
  await cluster.put("early");
  const { timeline } = cluster;
  const disk = new FaultDisk();
  await restoreDatabase(archive, {
    disk,
    path: "db",
    moment: { kind: "newest" },
    timeline,
    onProgress: () => {},
    async takeOver() {
      await cluster.put("late");
      return archive.listing(timeline, "log");
    },
  });
  const records = new MachineFixture(disk).records(0);
  expect(records).toHaveLength(2);
  expect(records).toEqual(cluster.machine.records(0));
});
