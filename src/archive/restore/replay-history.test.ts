import { expect, test } from "bun:test";
import {
  encodeCompactionRequest,
  encoded,
  encodeLeaseCheckpointRequest,
  encodePutRequest,
  encodeTxnRequest,
} from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { MemoryDisk } from "../../io/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { CommandKind, encodeCommand, encodeExpiringWrite } from "../../state/machine/index.ts";
import { MachineFixture } from "../../state/machine/testing/machine-fixture.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";
import { restoreDatabase } from "./restore-database.ts";

const { put, txn, compaction, deadlineWrite, leaseCheckpoint } = CommandKind;
const key = utf8("a");

async function archivedCluster() {
  const { files } = new ArchiveFixture().log;
  const cluster = new ScriptedCluster(files);
  await cluster.begin("first", true);
  const { machine, store } = cluster.machine;
  const apply = (kind, request) => {
    const data = encodeCommand(kind, 1, 1, "", 0, request);
    const entry = { index: machine.appliedIndex() + 1, term: 1, kind: 0, data };
    machine.applyNow(entry);
    return cluster.archiveEntry(entry);
  };
  const compact = () =>
    apply(compaction, encoded(encodeCompactionRequest, { revision: store.revision() }));
  const replay = async () => {
    const disk = new FaultDisk();
    const options = { disk, path: "db", moment: { kind: "newest" }, timeline: "", onProgress() {} };
    const { caveat } = await restoreDatabase(files, { ...options, keepsHistory: true });
    expect(caveat).toBeNull();
    const copy = new MachineFixture(disk);
    const revisions = [];
    copy.store.visitHistory(key, Infinity, (revision) => revisions.push(revision) > 0);
    return { revisions, times: copy.times };
  };
  return { files, cluster, apply, compact, replay };
}

test("a put with a lease that a compaction has ended stays rejected", async () => {
  const { cluster, apply, compact, replay } = await archivedCluster();
  const withTtl = encoded(encodePutRequest, { key, lease: 5n, ttl_ms: 60_000 });
  await apply(deadlineWrite, encodeExpiringWrite(1000, 1, put, withTtl));
  await cluster.put("a");
  await compact();
  await apply(deadlineWrite, encodeExpiringWrite(2000, 1, deadlineWrite, EMPTY_BYTES));
  await apply(put, encoded(encodePutRequest, { key, lease: 5n }));
  expect((await replay()).revisions).toEqual([3, 2]);
});

test("a transaction that reads a compacted revision stays rejected", async () => {
  const { cluster, apply, compact, replay } = await archivedCluster();
  await cluster.put("a");
  await cluster.put("a");
  await compact();
  const success = [{ request_range: { key, revision: 2 } }, { request_put: { key } }];
  await apply(txn, encoded(encodeTxnRequest, { success }));
  expect((await replay()).revisions).toEqual([3, 2]);
});

test("compacted changes keep their times", async () => {
  const { cluster, apply, compact, replay } = await archivedCluster();
  // The marks fill more than one row, and only whole rows are dropped.
  for (let second = 1; second <= 132; second++) {
    if (second === 131) await compact();
    await apply(leaseCheckpoint, encoded(encodeLeaseCheckpointRequest, { second }));
    await cluster.put("a");
  }
  expect(cluster.machine.times.secondOf(2)).toBe(0);
  expect((await replay()).times.secondOf(2)).toBe(1);
});

test.each([true, false])(
  "a replay drops compacted history only if memory is scarce (%p)",
  async (isScarce) => {
    const { files, cluster, apply, compact } = await archivedCluster();
    const value = new Uint8Array(200_000);
    for (let i = 1; i <= 50; i++) {
      await apply(put, encoded(encodePutRequest, { key, value }));
      if (i % 10 === 0) await compact();
    }
    const disk = new MemoryDisk();
    disk.makeDirectory("data");
    const sizes = [];
    const check = () => sizes.push(disk.open("data/db").sizeBytes()) > 0 && isScarce;
    const { mark } = await restoreDatabase(files, {
      disk,
      path: "data/db",
      moment: { kind: "newest" },
      timeline: "",
      memory: { limitBytes: 64 << 20, isInMemory: true, check },
      onProgress() {},
      takeOver: async () => null,
    });
    expect(mark.revision).toBe(cluster.machine.store.revision());
    expect(Math.max(...sizes) < 5_000_000).toBe(isScarce);
    expect(disk.open("data/db").sizeBytes() < 1_500_000).toBe(isScarce);
  },
);
