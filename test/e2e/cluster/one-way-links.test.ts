// Real clusters in which only one side of some links can dial.
import { expect } from "bun:test";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { CTL_TIMEOUTS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";

const OPTIONS = { command: cairnCommand("server"), size: 3, electionMs: 2000 };

/** Writes through each member, and reads the value through the next one. */
async function expectServing(cluster) {
  await cluster.waitHealthy();
  for (const [at, { client }] of cluster.members.entries()) {
    let [put, read] = [];
    await cluster.wait("a write and a read", async () => {
      put = await client.unary(method("KV", "Put"), { key: "k" });
      read = await cluster.members.at(at - 1).client.unary(method("KV", "Range"), { key: "k" });
      return "ok" in put && "ok" in read;
    });
    expect(Number(read.ok.kvs[0].mod_revision)).toBeGreaterThanOrEqual(
      Number(put.ok.header.revision),
    );
  }
}

long.test.concurrent(
  "a member bootstraps although nobody can dial it, and leads with lease reads",
  async () => {
    const flags = ["--linearizable-read-mode=leader-lease"];
    await using cluster = new ClusterProcesses({ ...OPTIONS, proxied: true, flags });
    const [closed] = [await cluster.make(), await cluster.make(), await cluster.make()];
    cluster.stopProxy(closed);
    // Only a member that listens at its registered address may call back, so the dials fail because of the scheme.
    const url = closed.advertisedPeerUrl.replace("http:", "https:");
    const own = [`--listen-peer-urls=${url}`, "--peer-auto-tls"];
    for (const member of cluster.members)
      member.spawn([...cluster.flagsOf("new"), ...(member === closed ? own : [])]);
    await expectServing(cluster);
    await cluster.wait("its leadership", async () => {
      const [leader, status] = [await cluster.waitForLeader(), await closed.status()];
      await leader.client.unary(method("Maintenance", "MoveLeader"), {
        targetID: status?.memberId,
      });
      return leader === closed;
    });
    await expectServing(cluster);
    const cmd = [...cairnCommand("ctl"), "doctor", "-w=json", `--endpoints=${closed.endpoint}`];
    await cluster.wait("doctor's report of the link", async () => {
      const { stdout } = await runProgram({ cmd: [...cmd, ...CTL_TIMEOUTS], limitMs: WAIT_MS });
      return stdout.includes(`The link works only because ${closed.name} can connect`);
    });
  },
);

// The procedure with two passes is that of docs/guides/certificates.md.
for (const [passes, ...flags] of [[1], [2], [2, "--self-managed"]]) {
  long.test.concurrent(
    `all members serve while peer TLS is turned on (passes: ${passes}) ${flags}`,
    async () => {
      const [directory, authority] = [new CertificateDirectory(), await makeAuthority()];
      using _ = { [Symbol.dispose]: () => directory.remove() };
      const { cert, key } = await authority.issue("peer");
      const tls = [
        "--peer-client-cert-auth",
        `--peer-trusted-ca-file=${directory.write("ca.crt", authority.cert)}`,
        `--peer-cert-file=${directory.write("peer.crt", cert)}`,
        `--peer-key-file=${directory.write("peer.key", key)}`,
      ];
      await using cluster = await ClusterProcesses.start({ ...OPTIONS, flags });
      const restart = async (member, given) => {
        await member.terminate();
        member.spawn([...given, ...tls]);
        await expectServing(cluster);
      };
      if (passes === 2)
        for (const member of cluster.members) await restart(member, cluster.flagsOf("new"));
      const secure = (text) => text.replaceAll("http:", "https:");
      for (const member of cluster.members) {
        const { ID } = (await cluster.memberList()).find(({ name }) => name === member.name);
        const url = secure(member.advertisedPeerUrl);
        await cluster.ask(method("Cluster", "MemberUpdate"), { ID, peerURLs: [url] });
        await expectServing(cluster);
        const urls = [`--listen-peer-urls=${url}`, `--initial-advertise-peer-urls=${url}`];
        await restart(member, [...cluster.flagsOf("new").map(secure), ...urls]);
      }
    },
  );
}
