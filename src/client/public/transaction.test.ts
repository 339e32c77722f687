// Contention and limits, on a member in the same process and in simulated time.
import { expect, test } from "bun:test";
import { pause } from "../../io/index.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { EtcdClient, MemberCaller } from "../index.ts";
import { Kv } from "./index.ts";

async function withClient(body) {
  const world = new MemberWorld().start();
  const kv = new Kv(new EtcdClient(new MemberCaller(world.member.api, world.clock)));
  const done = body(kv, world);
  while (Bun.peek.status(done) === "pending") {
    world.run(1);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await done;
  world.stop();
}

test("the attempts of a burst on one key grow with its size, and not with the square", () =>
  withClient(async (kv, { clock }) => {
    const size = 150;
    let attempts = 0;
    const add = async (t) => {
      attempts++;
      const total = (await t.get("total"))?.json() ?? 0;
      await pause(clock, 5);
      t.put("total", { json: total + 1 });
    };
    await Promise.all(Array.from({ length: size }, () => kv.transaction(add)));
    expect((await kv.get("total")).json()).toBe(size);
    expect(attempts).toBeLessThan(8 * size);
  }));

test("an oversized value names its limit", () =>
  withClient(async (kv) => {
    const error = await kv.put("a", new Uint8Array(2_000_000)).catch((each) => each);
    expect(error.code).toBe("INVALID");
    expect(error.message).toMatch(/1\.5 MiB.*max-request-bytes/);
  }));
