// Tests the schedules of automatic compaction with a simulated clock.
import { expect, test } from "bun:test";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { type Store, WriteTimes } from "../../mvcc/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { RecordingProposer } from "../testing/stand-ins.ts";
import { AutoCompactor, type Retention } from "./auto-compactor.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

const noTimes = () => new WriteTimes(openTestDatabase(new FaultDisk(), "/db"));

function setup(retention: Retention) {
  const clock = new SimClock();
  const proposer = new RecordingProposer();
  const logger = new RecordingLogger();
  const startMs = clock.monotonicMs();
  const state = { growing: true, revision: 1, isLeader: true };
  /** One revision is made each minute, so a revision's number tells its time. */
  const minutes = () => Math.floor((clock.monotonicMs() - startMs) / MINUTE_MS);
  const store = {
    revision: () => (state.growing ? minutes() + 1 : state.revision),
    compactRevision: () => -1,
  } as unknown as Store;
  const times = noTimes();
  const node = { isLeader: () => state.isLeader };
  const clusterClock = { reachedMs: () => clock.wallMs() };
  const compactor = new AutoCompactor(
    { store, times, proposer: proposer.asProposer, node, clock, clusterClock, logger },
    retention,
  );
  compactor.start();
  const revisions = () => proposer.proposed.map(({ request }) => request.revision);
  return { clock, proposer, logger, state, compactor, revisions, minutes };
}

test("AutoCompactor periodic: nothing before a whole period, then what is a period old, each period", () => {
  const { clock, revisions, proposer } = setup({ mode: "periodic", periodMs: 10 * MINUTE_MS });
  clock.advance(10 * MINUTE_MS - 1);
  expect(revisions()).toEqual([]);
  clock.advance(1);
  expect(revisions()).toEqual([1]);
  expect(proposer.proposed[0]!.kind).toBe(CommandKind.compaction);
  clock.advance(20 * MINUTE_MS);
  expect(revisions()).toEqual([1, 11, 21]);
});

test("AutoCompactor periodic: of a long period every hour, always a whole period back", () => {
  const { clock, revisions } = setup({ mode: "periodic", periodMs: 24 * HOUR_MS });
  clock.advance(24 * HOUR_MS - 1);
  expect(revisions()).toEqual([]);
  clock.advance(2 * HOUR_MS + 1);
  expect(revisions()).toEqual([1, 61, 121]);
});

test("AutoCompactor periodic: a compaction that was not possible is tried again a tenth later", () => {
  const { clock, proposer, logger, revisions } = setup({ mode: "periodic", periodMs: HOUR_MS });
  proposer.refuses = true;
  clock.advance(HOUR_MS);
  expect(logger.messages()).toEqual([
    "starting auto periodic compaction",
    "failed auto periodic compaction",
  ]);
  proposer.refuses = false;
  clock.advance(6 * MINUTE_MS);
  expect(revisions()).toEqual([7]);
  clock.advance(HOUR_MS - 1);
  expect(revisions()).toEqual([7]);
});

test("AutoCompactor periodic: nothing new is nothing to do, and is done soon after there is", () => {
  const { clock, state, revisions } = setup({ mode: "periodic", periodMs: HOUR_MS });
  state.growing = false;
  state.revision = 5;
  clock.advance(HOUR_MS);
  const first = revisions().length;
  clock.advance(10 * HOUR_MS);
  expect(revisions()).toEqual([1, 5].slice(0, first + 1));
  state.revision = 9;
  clock.advance(HOUR_MS + 6 * MINUTE_MS);
  expect(revisions().at(-1)).toBe(9);
});

test("AutoCompactor revision: every five minutes all but the newest, if that is something new", () => {
  const { clock, state, revisions } = setup({ mode: "revision", revisions: 100 });
  state.growing = false;
  state.revision = 100;
  clock.advance(5 * MINUTE_MS);
  expect(revisions()).toEqual([]);
  state.revision = 101;
  clock.advance(5 * MINUTE_MS - 1);
  expect(revisions()).toEqual([]);
  clock.advance(1);
  expect(revisions()).toEqual([1]);
  clock.advance(30 * MINUTE_MS);
  expect(revisions()).toEqual([1]);
  state.revision = 350;
  clock.advance(5 * MINUTE_MS);
  expect(revisions()).toEqual([1, 250]);
});

test("AutoCompactor says when it begins and when it is done", () => {
  const { clock, logger } = setup({ mode: "revision", revisions: 1 });
  clock.advance(5 * MINUTE_MS);
  expect(logger.messages()).toEqual([
    "starting auto revision compaction",
    "completed auto revision compaction",
  ]);
});

test("AutoCompactor stops, and without a retention never starts", () => {
  const { clock, compactor, revisions } = setup({ mode: "revision", revisions: 1 });
  compactor.stop();
  clock.advance(HOUR_MS);
  expect(revisions()).toEqual([]);
  expect(setup({ mode: "off" }).clock.runNext(Number.MAX_SAFE_INTEGER)).toBe(false);
});

test("AutoCompactor: a follower says nothing, and compacts as soon as it leads", () => {
  const { clock, logger, state, revisions } = setup({ mode: "periodic", periodMs: HOUR_MS });
  state.isLeader = false;
  clock.advance(3 * HOUR_MS);
  expect([revisions(), logger.messages()]).toEqual([[], []]);
  state.isLeader = true;
  clock.advance(HOUR_MS / 10);
  expect(revisions()).toEqual([127]);
});

/** Returns a member that is started again and again, with the same store. */
function shortLived(retention: Retention) {
  const clock = new SimClock();
  const times = noTimes();
  const state = { revision: 1, compacted: -1 };
  const store = { revision: () => state.revision, compactRevision: () => state.compacted };
  const compactions: number[] = [];
  const proposer = {
    proposeAsLeader: (_kind, _encode, { revision }) => {
      state.compacted = revision;
      return compactions.push(revision) > 0;
    },
  };
  /** Runs for `lifeMs`, in which it leads after 150 ms and writes once, and then stays off. */
  const run = (lifeMs: number, offMs: number, olderThan = 0) => {
    let isLeader = false;
    const node = { isLeader: () => isLeader };
    const clusterClock = { reachedMs: () => clock.wallMs() };
    const parts = {
      store,
      times,
      proposer,
      node,
      clock,
      clusterClock,
      logger: new RecordingLogger(),
    };
    const compactor = new AutoCompactor(parts, retention);
    compactor.start();
    clock.advance(150);
    isLeader = true;
    times.note(Math.floor(clock.wallMs() / 1000), state.revision++, state.compacted);
    clock.advance(lifeMs - 150);
    if (olderThan > 0) compactor.compactOlder(olderThan);
    compactor.stop();
    clock.advance(offMs);
  };
  return { state, times, compactions, run };
}

test("AutoCompactor periodic: a member that runs for a second each minute compacts once an hour", () => {
  const { run, state, compactions } = shortLived({ mode: "periodic", periodMs: 2 * HOUR_MS });
  for (let minute = 0; minute < 6 * 60; minute++) {
    run(1000, MINUTE_MS - 1000);
    expect(state.compacted).toBeLessThanOrEqual(Math.max(0, state.revision - 120));
  }
  expect(compactions).toEqual([62, 123, 184]);
});

test("AutoCompactor periodic: history that becomes overdue while the member runs is compacted", () => {
  const { run, compactions } = shortLived({ mode: "periodic", periodMs: 24 * HOUR_MS });
  run(1000, 20 * HOUR_MS);
  run(4 * HOUR_MS, 0);
  expect(compactions).toEqual([]);
  run(2 * HOUR_MS, 0);
  expect(compactions).toEqual([2]);
});

test("AutoCompactor periodic: history without write times is kept until a later write is old", () => {
  const { run, state, times, compactions } = shortLived({ mode: "periodic", periodMs: HOUR_MS });
  state.revision = 1000;
  times.noteLeader(1000, 2, 1);
  run(1000, 3 * HOUR_MS);
  expect(compactions).toEqual([]);
  run(1000, 0);
  expect(compactions).toEqual([1001]);
});

test("AutoCompactor revision: a member that runs for a second each minute compacts as well", () => {
  const { run, compactions } = shortLived({ mode: "revision", revisions: 10 });
  for (let minute = 0; minute < 30; minute++) run(1000, MINUTE_MS - 1000);
  expect(compactions).toEqual([8, 15]);
});

test("AutoCompactor compacts the older history on request, but never the last hour", () => {
  const { run, compactions } = shortLived({ mode: "off" });
  for (let count = 0; count < 10; count++) run(25 * MINUTE_MS, 0);
  for (const revision of [4, 3, 100]) run(1000, 0, revision);
  expect(compactions).toEqual([4, 9]);
});
