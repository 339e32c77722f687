import { expect, test } from "bun:test";
import { decodePutRequest, encoded, encodePutRequest, errNoSpace } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { RecordingProposer } from "../testing/stand-ins.ts";
import { newTestCall } from "../testing/test-call.ts";
import { RecordExpiry } from "./record-expiry.ts";
import { errorOf } from "./testing/writes.ts";

test("a store that is full of idempotency records accepts writes again once they have expired", () => {
  const world = new MemberWorld({ quotaBytes: 100_000, compactsWhenFull: true }).start();
  const request = encoded(encodePutRequest, { key: utf8("key") });
  let count = 0;
  const put = () => {
    const call = newTestCall({ idempotencyKey: `write ${count++}` });
    world.member.services.kv.put(decodePutRequest(request), call);
    return call;
  };
  let error = null;
  while (error === null) error = errorOf(world, Array.from({ length: 50 }, put).at(-1));
  expect(error).toBe(errNoSpace);
  world.run(60_000);
  expect(errorOf(world, put())).toBe(errNoSpace);
  world.run(110_000);
  expect(world.member.state.idempotency.isEmpty()).toBe(true);
  const index = world.member.node.lastIndex();
  world.run(10_000);
  expect(world.member.node.lastIndex()).toBe(index);
  expect(errorOf(world, put())).toBeNull();
});

test.each(["succeed", "fail"])(
  "commands that %s follow the last rejection for 200 seconds, or until a stop",
  (outcome) => {
    const [clock, proposer] = [new SimClock(), new RecordingProposer()];
    const records = { isEmpty: () => true };
    const expiry = new RecordExpiry({ records, proposer, clock });
    const proposedWithin = (seconds) => {
      for (let second = 0; second < seconds; second++) {
        clock.advance(1000);
        proposer.waiters.pop()?.[outcome]();
      }
      return proposer.proposed.splice(0).length;
    };
    const afterRejection = (seconds) => {
      expiry.noteRejection();
      return proposedWithin(seconds);
    };
    expiry.stop();
    expect(afterRejection(5)).toBe(0);
    records.isEmpty = () => false;
    expect([5, 5, 300, 5].map(afterRejection)).toEqual([5, 5, 200, 5]);
    expiry.stop();
    expect(proposedWithin(5)).toBe(0);
  },
);

test("a proposal that fails because the member abandons its database reads nothing", () => {
  const [clock, proposer] = [new SimClock(), new RecordingProposer()];
  const records = { isEmpty: () => false };
  const expiry = new RecordExpiry({ records, proposer, clock });
  expiry.noteRejection();
  clock.advance(1000);
  records.isEmpty = () => expect.unreachable();
  proposer.waiters.pop().fail();
  expiry.stop();
  clock.advance(5000);
  expect(proposer.proposed).toHaveLength(1);
});
