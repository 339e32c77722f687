import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";

test("the steps of a large deletion restart the timeout of its request", () => {
  const world = new MemberWorld().start();
  for (let i = 0; i < 2000; i++) world.put(`k${i}`);
  world.run();
  const { parts, services } = world.member;
  const noteStep = spyOn(parts.queue, "noteStep");
  const call = newTestCall();
  services.kv.deleteRange({ key: utf8("k"), range_end: utf8("l"), prev_kv: false }, call);
  world.run();
  expect(call.response.deleted).toBe(2000);
  expect(noteStep.mock.lastCall?.[0]).toBeGreaterThan(0);
  world.stop();
});
