// A member that is cut off makes etcd's Go client retry elsewhere, and never applies a call that it has sent on.
import { expect } from "bun:test";
import {
  errContextCanceled,
  errContextDeadlineExceeded,
  errNoLeader,
} from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { newTestCall } from "../../../src/server/testing/test-call.ts";
import { long } from "../../support/marks.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const { test } = long;

const key = utf8("k");
const FAULT_MS = 20_000;

/** Returns a cluster with a follower that knows of its fault. */
function cutOff(fault) {
  const quiet = new QuietCluster(3, { electionTimeoutMs: 1000, heartbeatIntervalMs: 100 });
  quiet.start();
  const leader = quiet.cluster.leader();
  const follower = quiet.cluster.members.find((each) => each !== leader);
  const { member } = follower;
  const send = (method, fields, { timeoutMs = 5000, to = follower, ...context } = {}) => {
    const deadlineMs = to.member.options.clock.monotonicMs() + timeoutMs;
    const call = newTestCall({ isGoClient: true, deadlineMs, ...context });
    call.onAbort = (abort) => Object.assign(call, { abort });
    to.process.input(0, () => sendRequest(to.member.api, method, fields, call));
    return call;
  };
  const endMs = quiet.world.nowMs + FAULT_MS;
  if (fault === "stalled") follower.disk.stall(FAULT_MS);
  else {
    for (const { name } of quiet.cluster.members) quiet.network.cut(name, follower.name);
  }
  send("Put", { key }, { to: leader });
  const isCutOff = () => member.edge.condition().isStalled || member.node.leader() === 0n;
  quiet.until("the follower notices", isCutOff);
  /** Calls `act` just before the fault ends, and returns when the follower can serve. */
  const recover = (act = () => {}) => {
    quiet.rest(endMs - quiet.world.nowMs - 100);
    const result = act();
    quiet.rest(50);
    quiet.network.heal();
    quiet.until("the recovery", () => !isCutOff());
    return result;
  };
  return { quiet, member, send, recover, revision: () => leader.member.state.store.revision() };
}

const eachFault = test.each(["stalled", "isolated"]);

eachFault("%s: a write is sent on after a tenth of its time, and has no effect", (fault) => {
  const { quiet, send, recover, revision } = cutOff(fault);
  const before = revision();
  const calls = [
    send("Put", { key }),
    send("DeleteRange", { key }),
    send("Txn", { success: [{ request_put: { key } }] }),
  ];
  const unlimited = send("Put", { key }, { timeoutMs: Infinity });
  quiet.rest(450);
  expect(calls.filter((call) => call.answered)).toEqual([]);
  quiet.rest(100);
  for (const call of calls) expect(call.error.code).toBe(errContextDeadlineExceeded.code);
  quiet.rest(6000);
  expect(unlimited.answered).toBe(false);
  quiet.rest(1000);
  expect(unlimited.error.code).toBe(errContextDeadlineExceeded.code);
  recover();
  quiet.rest(2000);
  expect(revision()).toBe(before);
});

eachFault("%s: a held write is applied once, when the member can serve", (fault) => {
  const { quiet, send, recover, revision } = cutOff(fault);
  const before = revision();
  const call = recover(() => send("Put", { key }, { timeoutMs: 60_000 }));
  quiet.until("the response", () => call.answered, 500);
  call.abort();
  quiet.rest(7000);
  expect([call.error, revision()]).toEqual([null, before + 1]);
});

eachFault("%s: only calls that would otherwise fail or wait are held", (fault) => {
  const { quiet, send } = cutOff(fault);
  const isStalled = fault === "stalled";
  const moved = isStalled ? errNoLeader : errContextDeadlineExceeded;
  const cases = [
    [send("Range", { key }), moved],
    [send("LeaseGrant", { TTL: 5 }), moved],
    [send("Range", { key, serializable: true }), null],
    [send("Status", {}), null],
    [send("Put", { key }, { requireLeader: true }), errNoLeader],
    [send("Put", { key }, { isGoClient: false }), isStalled ? errNoLeader : "waits"],
  ];
  quiet.rest(600);
  const outcomes = cases.map(([call]) => (call.answered ? call.error : "waits"));
  expect(outcomes).toEqual(cases.map(([, expected]) => expected));
});

test("a held call gets the error of a restriction that begins in the meantime", () => {
  const { quiet, member, send } = cutOff("isolated");
  const call = send("Put", { key });
  quiet.rest(50);
  member.parts.fence.writeRejection = errNoLeader;
  quiet.rest(200);
  expect(call.error).toBe(errNoLeader);
});

test("held calls stay within their share of memory, and an abort frees it", () => {
  const { quiet, member, send } = cutOff("stalled");
  const { memory } = member.parts;
  Object.defineProperty(memory, "shares", { value: { ...memory.shares, requestBytes: 500_000 } });
  const put = () => {
    const call = send("Put", { key, value: new Uint8Array(100_000) });
    quiet.rest(20);
    return call;
  };
  const calls = [put(), put(), put()];
  calls[0].abort();
  calls.push(put(), put());
  const errors = calls.map(({ error }) => error);
  expect(errors).toEqual([errContextCanceled, null, errNoLeader, null, errNoLeader]);
});
