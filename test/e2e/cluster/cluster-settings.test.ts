// Settings that an operator changes for all members while they run: each member goes by them at once, on all its ways in.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { GrpcClient, method } from "../../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../../conformance/differential/plain.ts";
import { okOf } from "../../conformance/differential/side.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";

const MIB = 1024 * 1024;
const LARGE = "x".repeat(4 * MIB);

long.describe("settings of a cluster", () => {
  let cluster: ClusterProcesses;

  beforeAll(async () => {
    const flags = ["--unsafe-no-fsync"];
    const command = cairnCommand("server");
    cluster = await ClusterProcesses.start({ command, size: 3, flags });
  }, TEST_MS);

  afterAll(() => cluster?.remove());

  async function set(...words: string[]): Promise<void> {
    const cmd = [...cairnCommand("ctl"), `--endpoints=${cluster.members[0]!.endpoint}`, "config"];
    const ended = await runProgram({ cmd: [...cmd, ...words], limitMs: WAIT_MS });
    expect(ended).toMatchObject({ code: 0, stderr: "" });
  }

  /** What each member says to a put by gRPC, and by JSON. */
  async function putToAll(value: string): Promise<unknown[][]> {
    const said: unknown[][] = [];
    for (const { endpoint } of cluster.members) {
      const client = new GrpcClient(endpoint);
      try {
        // Afterwards the member has applied whatever was set before.
        okOf(await client.unary(method("KV", "Range"), { key: "k" }));
        const outcome = await client.unary(method("KV", "Put"), { key: "k", value } as JsonObject);
        const response = await fetch(`http://${endpoint}/v3/kv/put`, {
          method: "POST",
          body: JSON.stringify({ key: btoa("k"), value: btoa(value) }),
        });
        await response.text();
        said.push(["error" in outcome ? outcome.error.details : "ok", response.status]);
      } finally {
        client.close();
      }
    }
    return said;
  }

  test(
    "the largest request grows and shrinks on all members",
    async () => {
      const tooLarge = expect.stringContaining("received message larger than max");
      expect(await putToAll(LARGE)).toEqual(Array(3).fill([tooLarge, 429]));
      await set("set", "max-request-bytes", "8MiB");
      expect(await putToAll(LARGE)).toEqual(Array(3).fill(["ok", 200]));
      await set("set", "max-request-bytes", "4KiB");
      const refused = ["etcdserver: request is too large", 400];
      expect(await putToAll("x".repeat(5000))).toEqual(Array(3).fill(refused));
      // What takes it back is small enough.
      await set("unset", "max-request-bytes");
      expect(await putToAll("x".repeat(5000))).toEqual(Array(3).fill(["ok", 200]));
    },
    TEST_MS,
  );

  test(
    "the quota grows while a member is away, also after the others started anew",
    async () => {
      const [first, second, third] = cluster.members;
      await third!.kill();
      for (const member of [first!, second!]) {
        await member.kill();
        cluster.restart(member);
      }
      await cluster.waitHealthy([first!, second!]);
      await set("set", "quota-backend-bytes", "4GiB");
      cluster.restart(third!);
      await cluster.waitHealthy();
    },
    TEST_MS,
  );
});
