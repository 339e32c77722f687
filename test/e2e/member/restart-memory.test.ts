// A nearly full member never holds two key indexes for long: neither after a repair nor for a snapshot.

import { afterEach, expect } from "bun:test";
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { checkSameState } from "../../support/cluster/cluster-checks.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { serverCommand } from "../../support/reference-etcd.ts";

const LIMIT_KIB = 256 * 1024;
const limit = `--memory-limit=${LIMIT_KIB * 1024}`;
const flags = ["--snapshot-count=20", "--snapshot-catchup-entries=5"];

let cluster: ClusterProcesses;
afterEach(() => cluster?.remove());

/**
 * Fills a cluster with keys whose index fits into the limit once but not twice, and returns its leader. The cluster
 * has no limit yet, because the number of keys that it would accept depends on the garbage collector.
 */
async function fullLeader() {
  cluster = await ClusterProcesses.start({
    command: serverCommand("cairn"),
    size: 3,
    flags,
  });
  await cluster.ask(method("KV", "Put"), { key: "account", value: "balance=1000" });
  for (let n = 0; n < 240; n++)
    await cluster.ask(method("KV", "Put"), { key: `${n}`.padEnd(500_000) });
  return cluster.waitForLeader();
}

const restartWithLimit = (member) => member.spawn([...cluster.flagsOf("existing"), limit]);

const residentKib = (member, field) =>
  Number(readFileSync(`/proc/${member.pid}/status`, "utf8").match(`${field}:\\s+(\\d+)`)![1]);

long.describe("a nearly full member", () => {
  const onLinux = needs("linux").test;

  onLinux(
    "does not keep its previous state after a repair",
    async () => {
      const member = await fullLeader();
      await member.terminate();
      restartWithLimit(member);
      await cluster.settle();
      const path = join(member.dataDirectory, "member", "snap", "db");
      const at = readFileSync(path).lastIndexOf("balance=1000");
      const file = openSync(path, "r+");
      writeSync(file, "9", at + 8);
      closeSync(file);
      await member.client.unary(method("Maintenance", "Defragment"), {});
      await cluster.wait("the repair", async () =>
        /replaced the corrupt database.*ready to serve client/s.test(member.log()),
      );
      expect(residentKib(member, "RssAnon")).toBeLessThan(LIMIT_KIB);
    },
    TEST_MS,
  );

  onLinux(
    "restarts to load a snapshot",
    async () => {
      const member = await fullLeader();
      await member.terminate();
      // A leader that has never heard from this member keeps no entries for it.
      const leader = await cluster.waitForLeader();
      const next = cluster.othersOf(leader).find(({ isRunning }) => isRunning);
      const targetID = (await next.status()).memberId;
      await cluster.ask(method("Maintenance", "MoveLeader"), { targetID });
      for (let n = 0; n < 30; n++) await cluster.ask(method("KV", "DeleteRange"), { key: "none" });
      await cluster.settle();
      restartWithLimit(member);
      await cluster.wait("the start", async () =>
        /closed etcd server.*ready to serve client/s.test(member.log()),
      );
      expect(member.log()).toContain("not enough memory to load the snapshot");
      expect(residentKib(member, "VmHWM") - residentKib(member, "RssFile")).toBeLessThan(LIMIT_KIB);
      expect(await checkSameState(cluster)).toEqual([]);
    },
    TEST_MS,
  );
});
