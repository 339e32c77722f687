// Members that were stopped at a random point must reach the same state under a real etcd.
// CAIRN_EXPORT_STOPS=100 tries more stops.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { decodeKeyValue } from "../../../src/api/index.ts";
import { Database } from "../../../src/database/index.ts";
import { BunDisk } from "../../../src/io/bun/index.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { compareLogs } from "../../../src/self-managed/index.ts";
import { CommandKind, openReplicatedState } from "../../../src/state/machine/index.ts";
import { readEntries } from "../../../src/wal/index.ts";
import { long } from "../../support/marks.ts";
import { probe } from "../../support/member-process.ts";
import { freePort, spawnMember } from "../../support/reference-etcd.ts";
import { copyDirectory } from "../archive/disks.ts";
import { SOURCE, stopAndExport } from "./stopped-cluster.ts";
import { PASSWORD, requestMakers } from "./workload.ts";

const STOP_COUNT = Number(process.env.CAIRN_EXPORT_STOPS ?? 9);
const ETCD = {
  kind: "etcd",
  flags: ["--heartbeat-interval=30", "--election-timeout=300", "--unsafe-no-fsync"],
};
const ZERO = Uint8Array.of(0);

const base64 = (bytes) => (typeof bytes === "string" ? bytes : bytes.toBase64());
const recordText = ({ key, value = "", create_revision, mod_revision, version, lease = 0 }) =>
  [base64(key), base64(value), create_revision, mod_revision, version, lease].join(" ");

/** Returns the state that cairn reaches with the whole log of a member. */
function stateUnderCairn(disk) {
  const database = Database.open({ file: disk.open(SOURCE.databasePath), pageCacheBytes: 1 << 20 });
  const { stateMachine, store, lessor, auth } = openReplicatedState(database, {
    leases: { ttlSecondsMin: 2 },
  });
  const { entries } = readEntries(disk, SOURCE.walDirectory, database.appliedIndex());
  for (const entry of entries) stateMachine.applyNow(entry);
  const { kvs } = store.range(ZERO, ZERO, { revision: 0, limit: 0 });
  return {
    lastTerm: database.appliedTerm(),
    lastIndex: database.appliedIndex(),
    isAuthEnabled: auth.isEnabled(),
    authRevision: auth.revision(),
    revision: store.revision(),
    records: kvs.map((record) => recordText(decodeKeyValue(record))),
    leases: [...lessor.leases()].map(({ id }) => String(id)),
  };
}

async function expectState(etcd, expected) {
  const headers = {};
  const call = async (path, request = {}) => {
    let text = null;
    await etcd.waitFor(path, async () => {
      text = await probe(`${etcd.url}/v3/${path}`, {
        method: "POST",
        body: JSON.stringify(request),
        headers,
      });
      return text !== null;
    });
    return JSON.parse(text);
  };
  if (expected.isAuthEnabled) {
    const { token } = await call("auth/authenticate", { name: "root", password: PASSWORD });
    headers.authorization = token;
  }
  const { header, kvs = [] } = await call("kv/range", { key: "AA==", range_end: "AA==" });
  expect(kvs.map(recordText)).toEqual(expected.records);
  expect(Number(header.revision)).toBe(expected.revision);
  expect(Number((await call("auth/status")).authRevision)).toBe(expected.authRevision);
  const { leases = [] } = await call("lease/leases");
  expect(leases.map(({ ID }) => ID)).toEqual(expect.arrayContaining(expected.leases));
}

test("the workload has every kind of command", () => {
  expect(Object.keys(requestMakers())).toEqual(Object.keys(CommandKind));
});

long.needs("etcd").describe("exported members agree under etcd", () => {
  const totals = {};
  afterAll(() => console.log(totals));

  for (let seed = testSeed; seed < testSeed + STOP_COUNT; seed++) {
    long.test(`CAIRN_SEED=${seed}`, async () => {
      const root = mkdtempSync(`${tmpdir()}/cairn-export-`);
      const ports = [];
      while (ports.length < 3) ports.push({ client: await freePort(), peer: await freePort() });
      const peerUrls = ports.map(({ peer }) => `http://127.0.0.1:${peer}`);
      const targets = ports.map((_, at) => `${root}/${at}/data`);
      const running = [];
      try {
        const { stop, neededRemedy, disks } = stopAndExport(seed, peerUrls, targets);
        const start = (at) => {
          copyDirectory(disks[at], new BunDisk(), targets[at]);
          running.push(spawnMember(ETCD, `${root}/${at}`, ports[at]));
        };
        // While only two members run, the more recent of their logs must win the election.
        const expected = disks.slice(0, 2).map(stateUnderCairn).sort(compareLogs)[1];
        start(0);
        start(1);
        for (const etcd of running) await expectState(etcd, expected);
        start(2);
        await expectState(running[2], expected);
        const outcome = `${stop}, ${neededRemedy ? "after the remedy" : "directly"}`;
        totals[outcome] = (totals[outcome] ?? 0) + 1;
      } finally {
        await Promise.all(running.map((etcd) => etcd.kill()));
        rmSync(root, { recursive: true });
      }
    });
  }
});
