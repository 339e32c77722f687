// A member restarts, and waits for a snapshot on a link that is too slow for it.
import { expect } from "bun:test";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { long } from "../../support/marks.ts";
import { until } from "../../support/until.ts";
import { Operator } from "../member/doctor-operator.ts";

long.test(
  "a member that catches up at its start serves only probes and its status, over HTTP/1",
  async () => {
    await using cluster = await ClusterProcesses.start({
      command: cairnCommand("server"),
      size: 3,
      proxied: true,
      electionMs: 2000,
      flags: ["--snapshot-count=10", "--snapshot-catchup-entries=5"],
    });
    const [member] = cluster.othersOf(await cluster.waitForLeader());
    await cluster.ask(method("KV", "Put"), { key: "secret", value: "v" });
    await cluster.settle();
    await member.kill();
    for (let key = 0; key < 100; key++)
      await cluster.ask(method("KV", "Put"), { key: `${key}`, value: "v".repeat(100_000) });
    const limitLinks = (bytesPerSecond) => {
      for (const { name } of cluster.othersOf(member))
        cluster.links.set(name, member.name, { bytesPerSecond });
    };
    limitLinks(30_000);
    cluster.restart(member);
    const url = `http://${member.endpoint.replace(/^\w+:\/\//, "")}`;
    const get = (path, init) => fetch(`${url}${path}`, init).catch(() => null);
    await until(async () => (await get("/livez"))?.status === 200);

    const body = JSON.stringify({ key: btoa("secret"), serializable: true });
    const read = await get("/v3/kv/range", { method: "POST", body });
    expect([read.status, (await get("/readyz")).status, await member.status()]).toEqual([
      503,
      503,
      null,
    ]);
    const status = await (await get("/status")).json();
    expect(status).toMatchObject({ isCatchingUp: true, isRoot: false, otherMembers: [] });
    const operator = new Operator(cluster, member);
    const line = await operator.do("unset ETCDCTL_COMMAND_TIMEOUT; cairn ctl endpoint status");
    expect(line.split(", ").slice(0, 2)).toEqual([member.endpoint, status.memberId]);
    await operator.finding(/is starting, and serves no clients until it has caught up/);

    limitLinks(0);
    await cluster.waitHealthy();
    expect(await operator.do("cairn ctl get secret --print-value-only")).toBe("v\n");
  },
);
