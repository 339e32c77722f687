// A short fixed round of faults on a cluster of real processes. CAIRN_CLUSTER_FAULT_SECONDS makes it a random one of
// that length; cluster-faults.ts goes on for as long as wanted.

import { expect, test } from "bun:test";
import { runs, testSeed } from "../../src/io/testing/test-seed.ts";
import { faultRound } from "../support/cluster/fault-round.ts";
import type { FaultName } from "../support/cluster/faults.ts";
import { witnessBehindProxy } from "../support/cluster/witness-store.ts";
import { snapshotFlags } from "../support/faults/catalog.ts";
import { TEST_MS } from "../support/limits.ts";
import { long } from "../support/marks.ts";
import { serverCommand } from "../support/reference-etcd.ts";

const seconds = Number(process.env.CAIRN_CLUSTER_FAULT_SECONDS ?? 0);
const fixed: readonly FaultName[] = [
  "killed/leader",
  "isolated/leader",
  "paused/leader",
  "returns/follower",
  "rolling restart",
];

(seconds > 0 ? test : long.test)(
  "three processes keep their word through kills, cuts, pauses and a rolling restart",
  async () => {
    const result = await faultRound({
      command: serverCommand("cairn"),
      seed: testSeed,
      faults: seconds > 0 ? { seconds } : fixed,
      flags: snapshotFlags("cairn"),
      writesMin: runs(100),
    });
    if (result.kept !== null) console.log(`the members' files are kept: ${result.kept}`);
    expect(result.violations).toEqual([]);
    expect(result.acknowledgedWrites).toBeGreaterThanOrEqual(runs(100));
  },
  TEST_MS + seconds * 2000,
);

long.test(
  "two processes lose no write although their witness executes requests late, twice or never",
  async () => {
    await using witness = witnessBehindProxy(testSeed);
    const result = await faultRound({
      command: serverCommand("cairn"),
      seed: testSeed,
      witness,
      faults: ["overlapping faults with a witness"],
      flags: snapshotFlags("cairn"),
      clients: 4,
      writesMin: runs(100),
    });
    if (result.kept !== null) console.log(`the members' files are kept: ${result.kept}`);
    expect(result.violations).toEqual([]);
    expect(witness.recordCount()).toBeGreaterThan(0);
    expect(witness.faults.size).toBeGreaterThan(0);
  },
  TEST_MS,
);
