// The order in which `close` ends locks and loops, on a member in the same process and in simulated time.
import { expect, test } from "bun:test";
import { once } from "node:events";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { EtcdClient, MemberCaller } from "../index.ts";
import { Kv } from "./index.ts";

/** Runs `body` with a client whose revocations wait for `gate`, and with another client. */
async function withClients(body) {
  const world = new MemberWorld().start();
  const newClient = () => new EtcdClient(new MemberCaller(world.member.api, world.clock));
  const gate = Promise.withResolvers();
  const client = newClient();
  const unary = client.unary.bind(client);
  client.unary = async (path, ...rest) => {
    if (path.endsWith("/LeaseRevoke")) await gate.promise;
    return unary(path, ...rest);
  };
  await world.complete(body(new Kv(client), new Kv(newClient()), gate));
  world.stop();
}

const LOOPS = {
  "a watch": async (kv) => {
    for await (const _ of kv.watch("jobs/"));
  },
  "a watch of a namespace": (kv) => LOOPS["a watch"](kv.namespace("shop/")),
  "a watch whose body writes": async (kv, lock) => {
    for await (const _ of kv.watch("", { snapshot: true })) {
      await once(lock.signal, "abort");
      await kv.put("a", "1");
    }
  },
  "a list whose body writes": async (kv, lock) => {
    for await (const _ of kv.list("")) {
      await once(lock.signal, "abort");
      await kv.put("a", "1");
    }
  },
  "a leader": async (kv) => {
    for await (const term of kv.elect("leader", "me")) await once(term.signal, "abort");
  },
  "a waiter for a lock": (kv) => kv.lock("held"),
};

test.each(Object.keys(LOOPS))("%s throws only after close has released the locks", (name) =>
  withClients(async (kv, other, gate) => {
    const lock = await kv.lock("held");
    let code = null;
    const loop = LOOPS[name](kv, lock).catch((error) => {
      code = error.code;
    });
    const roundTrips = async () => {
      for (let count = 0; count < 20; count++) await other.put("other", "");
    };
    await roundTrips();
    const closed = kv.close();
    expect(lock.signal.aborted).toBe(true);
    await roundTrips();
    expect(code).toBeNull();
    gate.resolve();
    await loop;
    expect([code, await other.count("held/"), await other.count("leader/")]).toEqual([
      "CANCELED",
      0,
      0,
    ]);
    await closed;
  }),
);

test("every call of close waits for a release that has already begun", () =>
  withClients(async (kv, other, gate) => {
    void (await kv.lock("held")).release();
    const closed = Promise.race([kv.close(), kv.close()]);
    await other.put("other", "");
    gate.resolve();
    await closed;
    expect(await other.count("held/")).toBe(0);
  }));
