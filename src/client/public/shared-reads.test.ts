import { expect, spyOn, test } from "bun:test";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { EtcdClient, MemberCaller } from "../index.ts";
import { Kv } from "./index.ts";

test("merged reads are requested only from the store that served a transaction's first read", async () => {
  const world = new MemberWorld().start();
  const caller = new MemberCaller(world.member.api, world.clock);
  const kv = new Kv(new EtcdClient(Object.assign(caller, { observed: { generation: 7 } })));
  const unary = spyOn(caller, "unary");
  await world.complete(kv.transaction((t) => Promise.all([..."abc"].map((key) => t.get(key)))));
  const [, [, merged, options]] = unary.mock.calls;
  expect([merged.success.length, options.generation]).toEqual([2, 7]);
  world.stop();
});
