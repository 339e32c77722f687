// Tests what else can delay or fail a linearizable read: the fence, expired keys and corruption.
import { expect, mock, test } from "bun:test";
import { errCorrupt, errNoLeader, errStopped, errTimeout } from "../../api/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { Reads } from "./reads.ts";

function setup(options = {}) {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const raft = {
    leader: 7n,
    readable: -1,
    readableIndex: () => raft.readable,
    readIndex: mock(() => null),
  };
  const node = { raft, canReadNow: () => raft.readable === 0, appliedIndex: () => 0 };
  const [wake, timeoutError] = [mock(), mock(() => errTimeout)];
  const reads = new Reads({
    node,
    clock,
    logger,
    wake,
    timeoutError,
    timeoutMs: 2000,
    catchUp: null,
    ...options,
  });
  const results = [];
  const begin = (...methods) => {
    for (const method of methods) reads[method]((error) => results.push([method, error]));
    reads.endBatch();
  };
  const respond = (index) => reads.confirmed([{ index, contexts: raft.readIndex.mock.lastCall }]);
  return { clock, logger, raft, reads, wake, timeoutError, results, begin, respond };
}

test("a confirmation of the leader does not wait for the state machine, but a read does", () => {
  const { reads, results, begin, respond } = setup();
  begin("wait", "confirm");
  respond(5);
  respond(9);
  expect([results, reads.waitingCount]).toEqual([[["confirm", null]], 1]);
  reads.onApplied(5);
  expect([results.slice(1), reads.waitingCount, reads.failedCount]).toEqual([
    [["wait", null]],
    0,
    0,
  ]);
});

test("a confirmation leaves no timer behind, even if reads would have to wait", () => {
  const { clock, begin, respond } = setup({ isDelayed: () => true });
  begin("confirm");
  respond(5);
  clock.advance(500);
  expect(clock.pendingCount).toBe(0);
});

test.each([0, 5])(
  "a leader with a lease at index %d confirms at once, after the due ticks",
  (index) => {
    const catchUp = mock();
    const { raft, results, begin } = setup({ catchUp });
    raft.readable = index;
    begin("confirm");
    expect([results, catchUp.mock.calls.length]).toEqual([[["confirm", null]], 1]);
  },
);

test("nothing is served until the fence is open for the time at which the batch had arrived", () => {
  let verifiedMs = 999;
  const fence = { isOpen: (arrivedMs) => arrivedMs <= verifiedMs };
  const { raft, reads, results, begin, respond } = setup({ fence });
  raft.readable = 0;
  begin("wait", "confirm");
  reads.retry();
  expect([results, raft.readIndex.mock.calls]).toEqual([[], []]);
  verifiedMs = 1000;
  reads.retry();
  respond(0);
  expect(results.length).toBe(2);
});

test("a read waits for the keys that had expired when it began", () => {
  const isDelayed = mock(() => true);
  const { clock, raft, logger, results, begin, respond } = setup({ isDelayed });
  raft.readable = 0;
  begin("wait");
  respond(0);
  clock.advance(500);
  expect([results, isDelayed.mock.lastCall, logger.lines]).toEqual([[], [500], []]);
  expect(raft.readIndex).toHaveBeenCalledTimes(1);
  isDelayed.mockReturnValue(false);
  clock.advance(500);
  expect(results).toEqual([["wait", null]]);
});

test("a corrupt member decides about each confirmed read at once", () => {
  const corruption = { rejection: null, rejectionAt: (index) => (index > 5 ? errCorrupt : null) };
  const { reads, results, begin, respond } = setup({ corruption });
  for (const index of [5, 6]) {
    begin("wait");
    respond(index);
  }
  begin("wait");
  expect(results).toEqual([]);
  corruption.rejection = errCorrupt;
  reads.onApplied(0);
  expect(results).toEqual([
    ["wait", null],
    ["wait", errCorrupt],
  ]);
});

test("failing the waiting reads spares the confirmations", () => {
  const { reads, results, begin, respond } = setup();
  begin("wait", "confirm");
  reads.failWaiting(errNoLeader);
  respond(0);
  expect(results).toEqual([
    ["wait", errNoLeader],
    ["confirm", null],
  ]);
  expect([reads.waitingCount, reads.failedCount]).toEqual([0, 1]);
});

test("a replaced member fails present and future reads once, with the error of its fence", () => {
  const { clock, reads, results, begin, respond } = setup({
    fence: { isOpen: () => true, rejection: errNoLeader },
  });
  begin("confirm");
  reads.stop();
  respond(0);
  begin("wait");
  expect([results, clock.pendingCount]).toEqual([
    [
      ["confirm", errNoLeader],
      ["wait", errNoLeader],
    ],
    0,
  ]);
});

test("a read that throws gets an error response if there is one, and the others still run", () => {
  const run = (options) => {
    const { reads, results, begin, respond } = setup(options);
    reads.wait((error) => {
      if (error === null) throw new Error("bad page");
      results.push(error);
    });
    begin("wait");
    respond(0);
    return results;
  };
  expect(run({ errorOf: () => errCorrupt })).toEqual([errCorrupt, ["wait", null]]);
  expect(() => run({})).toThrow("bad page");
});

test("a retry repeats only closed batches without a pending request, and then wakes the loop", () => {
  const { clock, raft, reads, wake, begin } = setup();
  const counts = () => [raft.readIndex.mock.calls.length, wake.mock.calls.length];
  begin("wait");
  clock.advance(500);
  reads.wait(() => {});
  reads.aborted([1, 99]);
  expect(counts()).toEqual([2, 3]);
  raft.leader = 0n;
  reads.aborted([2]);
  expect(counts()).toEqual([2, 3]);
  raft.leader = 7n;
  reads.retry();
  expect(counts()).toEqual([3, 4]);
});

test("each retry and the timeout are logged and counted", () => {
  const { clock, reads, logger, timeoutError, begin } = setup();
  begin("wait");
  clock.advance(2000);
  const retries = [1, 2, 3].map((id) => ({ "sent-request-id": id, "retry-timeout": "500ms" }));
  expect(logger.lines.map(({ fields }) => fields)).toEqual([...retries, { timeout: "2s" }]);
  expect([reads.slowCount, timeoutError.mock.calls, clock.pendingCount]).toEqual([4, [[1000]], 0]);
});

test.each([
  [500, null],
  [2000, errTimeout],
])("a batch that stays open for %d ms loses no read", (openMs, outcome) => {
  const { clock, reads, results, begin, respond } = setup();
  reads.wait((error) => results.push(error));
  clock.advance(openMs);
  begin("wait");
  respond(0);
  expect(results).toEqual([outcome, ["wait", null]]);
});

test("a member that stops before its first read rejects later ones", () => {
  const { reads, results, begin } = setup();
  reads.stop();
  begin("wait");
  expect(results).toEqual([["wait", errStopped]]);
});
