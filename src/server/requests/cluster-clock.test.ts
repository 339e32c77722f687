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

test("a holder whose clock jumps ahead keeps the time that its peer has confirmed", () => {
  const clock = new SimClock();
  const peerRequests = new PeerRequests();
  let [voters, isHolder] = [[1n, 2n], false];
  const clusterClock = new ClusterClock({
    clock,
    transport: { request: (to, name, body, _, done) => peerRequests.handle(to, name, body, done) },
    peerRequests,
    memberId: 1n,
    voters: () => voters,
    isHolder: () => isHolder,
    timeoutMs: 7000,
    onSample() {},
  });
  clusterClock.refresh();
  [voters, isHolder] = [[1n], true];
  clock.advance(5000);
  const trueMs = Math.floor(clock.wallMs());
  clock.wallMs = () => trueMs + 3_600_000;
  clusterClock.refresh();
  expect(clusterClock.earliestMs()).toBe(trueMs);
  isHolder = false;
  expect(clusterClock.earliestMs()).toBe(trueMs + 3_600_000);
});
