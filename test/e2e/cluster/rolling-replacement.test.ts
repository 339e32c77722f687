// A deployer changes the image of a running etcd cluster from etcd to cairn, one member at a time.

import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { serverCommand } from "../../support/reference-etcd.ts";

const isConverted = (member) => existsSync(join(member.dataDirectory, "member", "wal.etcd"));

function restartAs(kind, cluster, member) {
  member.command = serverCommand(kind);
  cluster.restart(member);
}

long.needs("etcd").describe("a rolling change from etcd to cairn", () => {
  test(
    "is rejected at the first member, can be rolled back, and succeeds for all at once",
    async () => {
      const command = serverCommand("etcd");
      const cluster = await ClusterProcesses.start({ command, size: 3 });
      try {
        const { members } = cluster;
        const first = members[2];
        await first.terminate();
        restartAs("cairn", cluster, first);
        await cluster.wait(
          "the end or the conversion",
          async () => !first.isRunning || isConverted(first),
        );
        expect(isConverted(first)).toBe(false);
        expect(first.ended.code).toBe(1);
        expect(first.log()).toContain("cannot replace etcd one member at a time");
        await cluster.ask(method("KV", "Put"), { key: "during", value: "the change" });

        restartAs("etcd", cluster, first);
        await cluster.waitHealthy();

        await Promise.all(members.map((member) => member.terminate()));
        for (const member of members) restartAs("cairn", cluster, member);
        await cluster.waitHealthy();
        expect(members.map(isConverted)).toEqual([true, true, true]);
        const { kvs } = await cluster.ask(method("KV", "Range"), { key: "during" });
        expect(kvs.map(({ value }) => value)).toEqual(["the change"]);
      } finally {
        await cluster.remove();
      }
    },
    TEST_MS,
  );
});
