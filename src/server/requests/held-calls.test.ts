import { expect, test } from "bun:test";
import { EtcdError, GrpcCode, METHODS } from "../../api/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { newTestCall } from "../testing/test-call.ts";
import { HeldCalls } from "./held-calls.ts";
import { ServingState } from "./serving-state.ts";

const rejection = new EtcdError(GrpcCode.Unavailable, "the cause");
const HEALTHY = {
  stage: "ready",
  hasPeers: true,
  reachesLeader: true,
  fence: { rejection: null, writeRejection: null },
  corruption: { rejection: null },
  divergence: { rejection: null },
  fitness: { cause: null },
};
const CUT_OFF = { reachesLeader: false };

function setup(given) {
  const [clock, facts, admitted] = [new SimClock(), { ...HEALTHY, ...given }, []];
  const held = new HeldCalls({
    clock,
    background: {
      add(step) {
        while (step());
      },
    },
    serving: new ServingState(facts),
    requestTimeoutMs: 7000,
    reachesLeader: () => facts.reachesLeader,
    isLearner: () => facts.isLearner === true,
    bytesMax: () => 1 << 20,
  });
  /** Returns null if the call is not held. */
  const send = (name, request = {}, context = {}) => {
    const call = newTestCall({
      isGoClient: true,
      deadlineMs: clock.monotonicMs() + 5000,
      ...context,
    });
    const row = METHODS.find((each) => each.name === name);
    return held.hold(row, request, call, (kept) => admitted.push(kept)) ? call : null;
  };
  const awaitResponse = (call) => {
    const startMs = clock.monotonicMs();
    while (!call.answered && clock.runNext(startMs + 10_000));
    return clock.monotonicMs() - startMs;
  };
  const recover = () => {
    Object.assign(facts, HEALTHY);
    held.review();
  };
  return { clock, admitted, send, awaitResponse, recover };
}

const SAMPLE =
  "Put Range LeaseGrant Authenticate MemberRemove Alarm Status HashKV Defragment MoveLeader";

test.each([
  ["serving", {}, ""],
  ["without a leader", CUT_OFF, "Put Range LeaseGrant Authenticate Alarm"],
  [
    "starting without a quorum",
    { ...CUT_OFF, stage: "no-quorum" },
    "Put Authenticate MemberRemove Alarm",
  ],
  ["catching up", { stage: "catching-up" }, "Put Authenticate MemberRemove Alarm"],
  ["stalled", { fitness: { cause: "disk" } }, "Put Authenticate MemberRemove"],
  ["corrupt", { corruption: { rejection, servesReads: true } }, "Put MemberRemove Alarm"],
  ["unreadable", { corruption: { rejection } }, "Put Authenticate MemberRemove Alarm"],
  ["diverged", { ...CUT_OFF, divergence: { rejection } }, "Put Authenticate MemberRemove Alarm"],
  [
    "without its disk",
    { fence: { rejection, writeRejection: null } },
    "Put Authenticate MemberRemove Alarm",
  ],
  ["yielding", { ...CUT_OFF, fence: { rejection: null, writeRejection: rejection } }, ""],
  ["awaiting a restore", { ...CUT_OFF, awaitsRestore: true }, ""],
])(
  "a voter that is %s holds only the Go client's calls that a peer could serve",
  (_, facts, expected) => {
    const heldBy = ({ send }, context) =>
      SAMPLE.split(" ")
        .filter((name) => send(name, {}, context))
        .join(" ");
    expect(heldBy(setup(facts))).toBe(expected);
    expect(heldBy(setup(facts), { isGoClient: false })).toBe("");
    expect(heldBy(setup({ ...facts, hasPeers: false }))).toBe("");
    expect(heldBy(setup({ ...facts, isLearner: true }))).toBe("");
  },
);

test("a call that requires a leader is only held for another cause, which its error names", () => {
  const context = { requireLeader: true };
  for (const facts of [CUT_OFF, { fitness: { cause: "disk" } }])
    expect(setup(facts).send("Put", {}, context)).toBeNull();
  const { send, awaitResponse } = setup({ corruption: { rejection } });
  const call = send("Put", {}, context);
  awaitResponse(call);
  expect(call.error).toMatchObject({
    code: GrpcCode.DeadlineExceeded,
    message: "context deadline exceeded: the cause",
  });
});

test("a call that was sent on is never admitted", () => {
  const { send, awaitResponse, recover, admitted } = setup({ stage: "no-quorum" });
  const call = send("Put");
  expect([awaitResponse(call), call.error.code]).toEqual([500, GrpcCode.DeadlineExceeded]);
  expect(call.error.message).toEndWith("etcdserver: no leader");
  recover();
  expect(admitted).toEqual([]);
});

test("a held call is admitted once, with a copy of the socket's bytes, and is not sent on", () => {
  const { send, awaitResponse, recover, admitted } = setup(CUT_OFF);
  const buffer = Uint8Array.of(1, 2);
  const call = send("Put", { key: buffer.subarray(0, 1), value: buffer.subarray(1) });
  buffer.fill(9);
  recover();
  recover();
  awaitResponse(call);
  expect([admitted, call.error]).toEqual([
    [{ key: Uint8Array.of(1), value: Uint8Array.of(2) }],
    null,
  ]);
});

test("a transaction that is too large to copy is sent again by its client", () => {
  const { send, recover, admitted } = setup(CUT_OFF);
  const success = Array(5000).fill({
    request_put: { key: Uint8Array.of(1), value: Uint8Array.of(1) },
  });
  const call = send("Txn", { compare: [], success, failure: [] });
  recover();
  expect([admitted, call.error.code]).toEqual([[], GrpcCode.DeadlineExceeded]);
});

test.each([0.1, 1, 5, 30, 60, 61, 120])(
  "without a quorum, 100 attempts outlast a deadline of %p s",
  (seconds) => {
    const { clock, send, awaitResponse } = setup(CUT_OFF);
    const holds = [];
    // The client pauses for 25 ms after each quorum of attempts, which is four with seven endpoints.
    for (
      let leftMs = 1000 * seconds;
      leftMs > 0;
      leftMs -= holds.at(-1) + (holds.length % 4 ? 0 : 25)
    )
      holds.push(awaitResponse(send("Put", {}, { deadlineMs: clock.monotonicMs() + leftMs })));
    expect(holds.length).toBeWithin(4, 100);
    if (seconds <= 60) expect(Math.max(...holds)).toBeLessThanOrEqual(1000);
  },
);
