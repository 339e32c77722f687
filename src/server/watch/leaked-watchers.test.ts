import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { FakeWatchCall } from "./testing/watch-fixture.ts";

test("watchers that leak on one stream are rejected as a leak, which doctor learns", () => {
  const { member } = new MemberWorld().start();
  spyOn(member.parts.memory, "refuseOpen").mockImplementation(({ error }, count, ownCount) =>
    count + ownCount >= 4 ? error : null,
  );
  const call = new FakeWatchCall();
  member.services.watch.watch(call, call);
  for (let count = 0; count < 3; count++) call.request({ create_request: { key: utf8("k") } });
  const leak = expect.stringContaining("open watches fill");
  expect(call.take().map(({ cancel_reason }) => cancel_reason)).toEqual(["", "", leak]);
  expect(member.parts.rejections.recent()).toMatchObject([{ error: leak }]);
});
