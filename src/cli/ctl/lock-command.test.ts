import { expect, test } from "bun:test";
import { FakeMember } from "../../client/testing/fake-member.ts";
import { runOurs } from "./testing/reference-program.ts";

test.each([0n, 7n])("lock names a key ahead of it that has no lease (%d)", async (lease) => {
  const member = await FakeMember.start((name, _request, call) => {
    if (name === "Lock") call.finish(9, "reached the lock");
    else if (name === "Range") call.answer({ kvs: [{ key: Buffer.from("app/color"), lease }] });
    else if (name !== "LeaseKeepAlive") call.answer({ ID: 1n, TTL: 60 });
  });
  const { stderr } = await runOurs({ args: ["lock", "app"] }, member.endpoint);
  await member.stop();
  expect(stderr).toContain("reached the lock");
  expect(stderr.includes("waits until the key app/color is deleted")).toBe(lease === 0n);
});
