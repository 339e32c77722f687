// A selection from the fault table. The bounds are generous: they separate a cluster that gets over a fault from one
// that suffers for as long as the fault is held. `npm run bench:faults` compares the figures themselves.

import { expect } from "bun:test";
import { buildJudge, VIOLATIONS } from "../support/faults/judge.ts";
import { judgeCell } from "../support/faults/judged-cell.ts";
import { long } from "../support/marks.ts";
import { serverCommand } from "../support/reference-etcd.ts";

const HOLD_SECONDS = 30;
const SECONDS_MAX = 22;
const SHARED_STALL_SECONDS = 15;
/** The client sends a third of its calls to each member. */
const FEW_PERCENT = 10;

const ALWAYS = {
  ...Object.fromEntries(VIOLATIONS.map((name) => [name, 0])),
  leaderWatchLagSeconds: SECONDS_MAX,
  leaseOverdueSeconds: SECONDS_MAX,
  recoverySeconds: SECONDS_MAX,
};

function pausesUpTo(seconds) {
  return { putPauseSeconds: seconds, largePutPauseSeconds: seconds, readPauseSeconds: seconds };
}

const BOUNDS = {
  "returns/follower": { putFailedPercent: FEW_PERCENT, largePutFailedPercent: FEW_PERCENT },
  "cannot-dial/follower": { ...pausesUpTo(SECONDS_MAX), putFailedPercent: 2 * FEW_PERCENT },
  "shared-stall/leader": pausesUpTo(SHARED_STALL_SECONDS + SECONDS_MAX),
  "wrong-mtu/leader": pausesUpTo(SECONDS_MAX),
  "quiet-wrong-mtu/follower": {},
  "killed/leader": pausesUpTo(SECONDS_MAX),
  "isolated/leader": pausesUpTo(SECONDS_MAX),
  "hung-disk/leader": pausesUpTo(SECONDS_MAX),
  "hung-disk/follower": pausesUpTo(SECONDS_MAX),
};

/** In these cells a member makes the client repeat its writes, none of which may be applied twice. */
const BURST_CELLS = ["isolated/follower", "cannot-call-back/follower", "hung-disk/follower"];
const BURST_BOUNDS = { burstPutPauseSeconds: SECONDS_MAX, hugePutPauseSeconds: SECONDS_MAX };

const { test } = long.needs("linux", "root", "go-with-etcd", "ip", "strace");
let building;

async function expectWithin(bounds, plan) {
  building ??= buildJudge();
  const result = await judgeCell({
    ...plan,
    kind: "cairn",
    command: serverCommand("cairn"),
    judge: await building,
    holdSeconds: HOLD_SECONDS,
  });
  // A figure that is missing fails too.
  const exceeded = Object.entries({ ...ALWAYS, ...bounds })
    .filter(([name, max]) => !(result.figures[name] <= max))
    .map(([name, max]) => `${name} ${result.figures[name]} > ${max}`);
  expect(exceeded, JSON.stringify(result, null, 2)).toEqual([]);
}

for (const [cell, bounds] of Object.entries(BOUNDS)) {
  test.concurrent(`etcd's Go client gets over ${cell}`, () => expectWithin(bounds, { cell }));
}

// These run after the others, whose bounds leave no room for more load on the machine.
test("no concurrent or large put is applied twice", async () => {
  await Promise.all(
    BURST_CELLS.map((cell) => expectWithin(BURST_BOUNDS, { cell, hasBursts: true })),
  );
});
