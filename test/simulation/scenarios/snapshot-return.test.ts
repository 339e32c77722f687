// A snapshot can contain a returning member's own publication, whose proposal then gets no response.
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { ClientCall } from "../clients/client-call.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const SETTINGS = {
  electionTimeoutMs: 1000,
  heartbeatIntervalMs: 100,
  catchupEntries: 0,
  entriesPerSnapshot: 10,
  isCatchupAutomatic: false,
};

test("a member that returns by a snapshot serves at once", () => {
  const quiet = new QuietCluster(3, SETTINGS);
  quiet.start();
  const leader = quiet.cluster.leader();
  const follower = quiet.cluster.members.find((each) => each !== leader);
  const put = () => {
    const call = new ClientCall(() => {});
    leader.process.input(0, () => sendRequest(leader.member.api, "Put", { key: utf8("k") }, call));
    quiet.rest(50);
  };
  quiet.rest(1000);
  follower.stop();
  quiet.until("the stop", () => !follower.isUp);
  const lastIndex = leader.member.node.lastIndex();
  follower.start();
  quiet.until("the publication", () => leader.member.node.lastIndex() > lastIndex);
  // The follower gets no entry until the leader has dropped that of the publication.
  const endpoint = quiet.network.endpoint(follower.memberId);
  const { arrive } = endpoint;
  endpoint.arrive = () => {};
  quiet.network.cut(leader.name, follower.name);
  for (let count = 0; count < 30; count++) put();
  endpoint.arrive = arrive;
  quiet.network.heal();
  expect(follower.isReady).toBe(false);
  quiet.until("the follower serves", () => follower.isReady, 3000);
});
