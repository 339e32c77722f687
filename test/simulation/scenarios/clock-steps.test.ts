// Write times and automatic compaction while clocks are wrong, on whole members in simulated time.
import { expect } from "bun:test";
import { decodePutRequest, encoded, encodePutRequest } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { long } from "../../support/marks.ts";
import { ClientCall } from "../clients/client-call.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const { test } = long;

const DAY_MS = 86_400_000;
const YEAR_MS = 365 * DAY_MS;

function started(size: number) {
  const quiet = new QuietCluster(size, { electionTimeoutMs: 1000, heartbeatIntervalMs: 100 });
  quiet.start();
  const leader = quiet.cluster.leader();
  const epochMs = leader.process.wallMs() - quiet.world.nowMs;
  /** Writes a key and rests. Returns the revision and the real time of the write. */
  const write = () => {
    const request = decodePutRequest(encoded(encodePutRequest, { key: utf8("k") }));
    const second = Math.floor((epochMs + quiet.world.nowMs) / 1000);
    let revision = 0;
    const call = new ClientCall((response) => (revision = response.header.revision));
    leader.process.input(0, () => leader.services.kv.put(request, call));
    quiet.until("the write", () => revision > 0);
    quiet.rest(4000);
    return { revision, second };
  };
  const expectTimes = (writes) => {
    const { times, store } = leader.member.state;
    const span = { revision: store.revision(), compactRevision: store.compactRevision() };
    for (const { revision, second } of writes) {
      expect(times.secondOf(revision)).toBeWithin(second - 1, second + 2);
    }
    expect(times.revisionAt(writes[0].second + 2, span)).toBe(writes[0].revision);
  };
  /** A new retention is applied by the write times. */
  const retainOneDay = () => {
    leader.member.parts.autoCompactor.setRetention({ mode: "periodic", periodMs: DAY_MS });
  };
  return { quiet, leader, write, expectTimes, retainOneDay };
}

test.each([
  [3, 0, -YEAR_MS],
  [3, 0, YEAR_MS],
  [3, 1, -YEAR_MS],
  [5, 2, YEAR_MS],
])("of %i members, %i are down, and a minority steps by %i ms", (size, downCount, stepMs) => {
  const { quiet, leader, write, expectTimes, retainOneDay } = started(size);
  const followers = quiet.cluster.members.filter((member) => member !== leader);
  for (const member of followers.splice(0, downCount)) member.kill();
  const minority = [leader, ...followers].slice(0, Math.floor(size / 2));
  const writes = [write()];
  retainOneDay();
  for (const byMs of [stepMs, -stepMs]) {
    for (const member of minority) member.process.jumpWall(byMs);
    writes.push(write(), write());
  }
  expectTimes(writes);
});

test.each([1, 3])("a step back of all %i clocks leaves earlier writes their times", (size) => {
  const { quiet, leader, write, expectTimes, retainOneDay } = started(size);
  const writes = [write(), write()];
  const step = (byMs: number) => {
    for (const member of quiet.cluster.members) member.process.jumpWall(byMs);
    write();
    write();
    return write();
  };
  const behind = step(-YEAR_MS);
  expect(leader.member.state.times.secondOf(behind.revision)).toBeLessThan(writes[0].second);
  writes.push(step(YEAR_MS));
  retainOneDay();
  expectTimes([...writes, write()]);
  expect(quiet.cluster.disagreement()).toBeNull();
});

test("the first write after all machines were suspended does not see an expired key", () => {
  const { quiet, leader } = started(3);
  const put = (fields) => {
    let response = null;
    const call = new ClientCall((received) => (response = received));
    const request = { key: utf8("k"), prev_kv: true, ...fields };
    leader.process.input(0, () => sendRequest(leader.services, "Put", request, call));
    quiet.until("the write", () => response !== null);
    return response;
  };
  put({ ttl_ms: 60_000, lease: 7n });
  for (const { process } of quiet.cluster.members) process.jumpWall(DAY_MS);
  expect(put({}).prev_kv ?? null).toBeNull();
});
