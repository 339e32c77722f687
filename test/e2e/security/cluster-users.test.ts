// Users of a cluster of processes: what one member decides about them counts at once with the others.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { textOf } from "../../conformance/differential/auth-users.ts";
import { GrpcClient, method } from "../../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../../conformance/differential/plain.ts";
import { okOf } from "../../conformance/differential/side.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";

const LOGINS = 50;

describe("users of a cluster", () => {
  let cluster: ClusterProcesses;
  let clients: GrpcClient[] = [];

  beforeAll(async () => {
    const flags = ["--bcrypt-cost=4", "--unsafe-no-fsync"];
    const command = cairnCommand("server");
    cluster = await ClusterProcesses.start({ command, size: 3, flags });
    clients = cluster.members.map(({ endpoint }) => new GrpcClient(endpoint));
    await root("UserAdd", { name: "root", password: "root" });
    await root("UserGrantRole", { user: "root", role: "root" });
    await root("AuthEnable", {});
  }, TEST_MS);

  afterAll(async () => {
    for (const client of clients) client.close();
    await cluster?.remove();
  });

  async function root(name: string, request: JsonObject): Promise<JsonObject> {
    return okOf(await clients[0]!.unary(method("Auth", name), request));
  }

  test(
    "a token that one member gives out counts with all others at once",
    async () => {
      const request = { key: "k", serializable: true };
      const answers = new Map<string, number>();
      for (let i = 0; i < LOGINS; i++) {
        const giver = clients[i % clients.length]!;
        const login = { name: "root", password: "root" };
        const { token } = okOf(await giver.unary(method("Auth", "Authenticate"), login));
        const metadata = { token: String(token) };
        for (const answer of await Promise.all(
          clients.map((client) => client.unary(method("KV", "Range"), request, { metadata })),
        )) {
          answers.set(textOf(answer), (answers.get(textOf(answer)) ?? 0) + 1);
        }
      }
      expect([...answers]).toEqual([["ok", LOGINS * clients.length]]);
    },
    TEST_MS,
  );
});
