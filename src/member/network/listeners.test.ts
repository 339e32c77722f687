import { expect, test } from "bun:test";
import { errUnfinishedRequests } from "../../api/index.ts";
import { ByteBudget } from "../../http/index.ts";
import { createLogger } from "../../io/bun/log/index.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { makeConfig, noGivenFlags } from "../settings/index.ts";
import { makeEdges } from "./listeners.ts";

test.each([
  ["/v3/kv/txn", 429, { failure: Array(100).fill({ request_range: { key: "YQ==" } }) }],
  ["/txn", 503, { else: Array(100).fill({ get: "some/key" }) }],
])(
  "%s shares the member's bounded queue of large transactions with gRPC",
  async (target, status, json) => {
    const world = new MemberWorld().start();
    const { grpc, client } = makeEdges({
      config: { ...makeConfig(noGivenFlags()).config, "in-memory": true },
      member: world.member.edge,
      transport: world.member.options.transport,
      certificates: {},
      clock: world.clock,
      log: createLogger({ level: "error", format: "json", outputs: [] }),
      commandLine: [],
      tracing: null,
    });
    const [requests, answers] = [new ByteBudget().open(), new ByteBudget().open()];
    const send = async () => {
      const init = { method: "POST", headers: { host: "localhost" }, body: JSON.stringify(json) };
      const info = { peerAddress: "127.0.0.1:1", peerName: "", target, requests, answers };
      const response = client(new Request(`http://localhost${target}`, init), info);
      return (await world.complete(response)).status;
    };
    const tickets = Array.from({ length: 3 }, () =>
      grpc.largeTransactions.enter(requests, 100, 2 ** 31),
    );
    expect(tickets.map(({ isWaiting }) => isWaiting)).toEqual([false, false, true]);
    expect(grpc.largeTransactions.enter(requests, 100, 1)).toBe(errUnfinishedRequests);
    expect(await send()).toBe(status);
    for (const ticket of tickets) ticket.release();
    expect(await send()).toBe(200);
  },
);
