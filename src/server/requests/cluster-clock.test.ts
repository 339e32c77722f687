import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ClusterClock } from "./cluster-clock.ts";
import { PeerRequests } from "./peer-requests.ts";

test("a response that has waited during a pause does not set the time back", () => {
  const clock = new SimClock();
  const peerRequests = new PeerRequests();
  let delayMs = 0;
  const request = (to, name, body, _timeoutMs, done) =>
    peerRequests.handle(to, name, body, (response) => {
      clock.advance(delayMs);
      done(response);
    });
  const clusterClock = new ClusterClock({
    clock,
    transport: { request },
    peerRequests,
    memberId: 1n,
    voters: () => [1n, 2n],
    timeoutMs: 7000,
    onSample() {},
  });
  clusterClock.refresh();
  delayMs = 5000;
  clusterClock.refresh();
  expect(clusterClock.earliestMs()).toBe(Math.floor(clock.wallMs()));
});

const HOUR_MS = 3_600_000;

/** Returns the clock of a member that has become the holder while its own clock was wrong by `errorMs`. */
function holderWith(errorMs) {
  const clock = new SimClock();
  const trueMs = clock.wallMs.bind(clock);
  const member = { errorMs, voters: [1n, 2n], isHolder: false };
  clock.wallMs = () => trueMs() + member.errorMs;
  const request = (_to, _name, _body, _timeoutMs, done) => {
    const body = new Uint8Array(8);
    new DataView(body.buffer).setFloat64(0, trueMs());
    done({ status: 0, body });
  };
  const clusterClock = new ClusterClock({
    clock,
    transport: { request },
    peerRequests: new PeerRequests(),
    memberId: 1n,
    voters: () => member.voters,
    isHolder: () => member.isHolder,
    timeoutMs: 7000,
    onSample() {},
  });
  clusterClock.refresh();
  Object.assign(member, { voters: [1n], isHolder: true });
  for (let round = 0; round < 5; round++) {
    clock.advance(1000);
    clusterClock.refresh();
  }
  const errors = () =>
    [clusterClock.earliestMs(), clusterClock.latestMs()].map((ms) =>
      Math.round((ms - trueMs() + 1) / HOUR_MS),
    );
  return { clusterClock, member, trueMs, errors };
}

test.each([
  [0, 1, [0, 1]],
  [0, -1, [-1, 0]],
  [1, 1, [0, 1]],
  [-1, -1, [-1, 0]],
  [1, 0, [0, 0]],
  [-1, 0, [0, 0]],
])(
  "a holder whose clock is off by %i and then %i hours counts its peer's",
  (first, next, bounds) => {
    const { clusterClock, member, errors } = holderWith(first * HOUR_MS);
    member.errorMs = next * HOUR_MS;
    clusterClock.refresh();
    expect(errors()).toEqual(bounds);
    member.isHolder = false;
    expect(errors()).toEqual([next, next]);
  },
);

test("a holder's fast clock does not age the history once it counts its peer again", () => {
  const { clusterClock, member, trueMs } = holderWith(HOUR_MS);
  expect(clusterClock.reachedMs()).toBeCloseTo(trueMs());
  Object.assign(member, { voters: [1n, 2n], isHolder: false });
  expect(clusterClock.reachedMs()).toBeCloseTo(trueMs());
});
