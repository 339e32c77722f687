// Each member raises short leases to its own minimum, which must not show in what clients are told.
import { expect, test } from "bun:test";
import { ClientCall } from "../clients/client-call.ts";
import { sendRequest } from "../clients/wire.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import { QuietCluster } from "./quiet-cluster.ts";

test.each([
  [1000, 2],
  [5000, 8],
])(
  "beside election timeouts of %d ms, a member with 5 s reports a TTL of %d s",
  (othersMs, TTL) => {
    const quiet = new QuietCluster(3);
    const [slow, other] = quiet.cluster.members;
    for (const each of quiet.cluster.members) {
      each.flags = { "election-timeout": each === slow ? 5000 : othersMs };
    }
    quiet.start();
    const resultOf = (member, start) => {
      const results = [];
      member.process.input(0, () => start((result) => results.push(result)));
      quiet.until("the response", () => results.length > 0);
      return results[0];
    };
    const call = (member, method, fields) =>
      resultOf(member, (done) =>
        sendRequest(member.services, method, fields, new ClientCall(done)),
      );
    const expectReports = () => {
      call(quiet.cluster.leader(), "MoveLeader", { targetID: slow.memberId });
      quiet.until("the transfer", () => quiet.cluster.leader() === slow);
      expect(resultOf(other, (done) => keepAlive(other.services, 1n, done))).toBe(TTL);
      const times = call(slow, "LeaseTimeToLive", { ID: 1n });
      expect(times.grantedTTL).toBe(TTL);
      expect(times.TTL).toBeWithin(TTL - 1, TTL + 1);
      const applied = [slow, other].map(({ member }) => member.state.lessor.get(1n).ttlSeconds);
      expect(applied).toEqual([8, TTL]);
    };
    expect(call(slow, "LeaseGrant", { ID: 1n, TTL: 1 }).TTL).toBe(TTL);
    expectReports();

    // The raised TTL stays in the database after the member has adopted the others' timeout.
    slow.stop();
    quiet.until("the stop", () => !slow.isUp);
    slow.flags = other.flags;
    slow.start();
    quiet.until("the restart", () => slow.isReady);
    expectReports();
  },
);
