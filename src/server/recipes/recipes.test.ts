// Tests locks and elections of a whole member with a simulated clock: clients that go away or do
// not read, and lines whose history is compacted.
import { expect, test } from "bun:test";
import {
  type CampaignResponseInit,
  decodeKeyValue,
  errStopped,
  type KeyValue,
  type LeaderResponseInit,
  type LockResponseInit,
} from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { secured } from "../testing/auth-world.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall, type TestCall, TestStream } from "../testing/test-call.ts";

const NAME = utf8("line");

/** A call whose client can go away. */
function leavableCall<Response>(): TestCall<Response> & { leave(): void } {
  let listener = () => {};
  const call = newTestCall<Response>();
  return Object.assign(call, {
    onAbort: (abort: () => void) => {
      listener = abort;
    },
    leave: () => {
      call.aborted = true;
      listener();
    },
  });
}

/** A stream that announces each time that its client has read, like those of edges. */
class ReadStream<Response> extends TestStream<Response> {
  override onDrain(listener: () => void): void {
    super.onDrain(() => {
      this.onDrain(listener);
      listener();
    });
  }
}

async function setup() {
  const world = new MemberWorld().start();
  const { lease, lock, election, kv } = world.member.services;
  for (const ID of [1n, 2n, 3n]) lease.leaseGrant({ TTL: 1000, ID }, newTestCall());
  await world.settle();
  return {
    world,
    lock: async (id: bigint) => {
      const call = leavableCall<LockResponseInit>();
      lock.lock({ name: NAME, lease: id }, call);
      await world.settle();
      return call;
    },
    unlock: async (id: bigint) => {
      lock.unlock({ key: utf8(`line/${id}`) }, newTestCall());
      await world.settle();
    },
    campaign: async (id: bigint, value: string) => {
      const call = leavableCall<CampaignResponseInit>();
      election.campaign({ name: NAME, lease: id, value: utf8(value) }, call);
      await world.settle();
      return call;
    },
    observe: async (windowMessages: number) => {
      const stream = new ReadStream<LeaderResponseInit>(windowMessages);
      election.observe({ name: NAME }, stream);
      await world.settle();
      return { stream, values: () => stream.messages.map(({ kv: leader }) => spokenBy(leader!)) };
    },
    compact: async () => {
      const revision = world.member.state.store.revision();
      kv.compact({ revision, physical: false }, newTestCall());
      await world.settle();
    },
    watchers: () => world.member.services.watch.statistics().watchers,
  };
}

function spokenBy(leader: NonNullable<LeaderResponseInit["kv"]>): string {
  const kv = leader instanceof Uint8Array ? decodeKeyValue(leader) : (leader as KeyValue);
  return utf8Text(kv.value);
}

test("a client that goes away while it waits leaves the line, and no watch stays behind", async () => {
  const { world, lock, unlock, watchers } = await setup();
  expect((await lock(1n)).response?.key).toEqual(utf8("line/1"));
  const second = await lock(2n);
  const third = await lock(3n);
  expect([second.answered, third.answered, watchers()]).toEqual([false, false, 2]);
  second.leave();
  await world.settle();
  expect([world.get("line/2"), world.get("line/3")]).toEqual([null, ""]);
  expect([third.answered, watchers()]).toEqual([false, 1]);
  await unlock(1n);
  expect(third.response?.key).toEqual(utf8("line/3"));
  expect(watchers()).toBe(0);
  world.stop();
});

test("a lease that ends while its client waits ends the call", async () => {
  const { world, lock, unlock } = await setup();
  await lock(1n);
  const second = await lock(2n);
  world.member.services.lease.leaseRevoke({ ID: 2n }, newTestCall());
  await world.settle();
  await unlock(1n);
  expect(second.error?.message).toBe("mutex: session is expired");
  world.stop();
});

test("a candidate whose lease ends while it waits is not elected", async () => {
  const { world, campaign, unlock } = await setup();
  await campaign(1n, "one");
  const second = await campaign(2n, "two");
  const third = await campaign(3n, "three");
  world.member.services.lease.leaseRevoke({ ID: 2n }, newTestCall());
  await world.settle();
  await unlock(1n);
  expect([second.response, second.error?.message]).toEqual([null, "election: session is expired"]);
  expect(third.response?.leader?.key).toEqual(utf8("line/3"));
  world.stop();
});

test.each(["lock", "campaign"])("%s does not take a later key for its own", async (method) => {
  const { world, unlock, [method]: join } = await setup();
  await join(1n, "");
  const stale = await join(2n, "");
  await unlock(2n);
  const holder = await join(3n, "");
  const rejoined = await join(2n, "");
  await unlock(1n);
  expect(stale.error?.message).toEndWith("session is expired");
  expect([holder.response !== null, rejoined.answered]).toEqual([true, false]);
  await unlock(3n);
  expect(rejoined.response).not.toBeNull();
  world.stop();
});

test.each(["lock", "campaign"])("%s notices a key that is lost before it waits", async (method) => {
  const { world, unlock, [method]: join } = await setup();
  await join(1n, "");
  const { kv } = world.member.services;
  const range = kv.range.bind(kv);
  let scan;
  kv.range = (request, call) => {
    kv.range = range;
    scan = () => range(request, call);
  };
  const late = await join(2n, "");
  await unlock(2n);
  await unlock(1n);
  expect((await join(3n, "")).response).not.toBeNull();
  scan();
  await world.settle();
  expect(late.error?.message).toEndWith("session is expired");
  world.stop();
});

test("an observer that does not read holds little, and hears who leads now after a compaction", async () => {
  const { world, campaign, observe, compact, watchers } = await setup();
  const { stream, values } = await observe(1);
  expect(values()).toEqual([]);
  await campaign(1n, "one");
  expect(values()).toEqual(["one"]);
  stream.drain();
  const large = (name: string) => name.padEnd(100_000);
  for (const name of ["two", "three", "four", "five", "six"]) await campaign(1n, large(name));
  expect(values()).toEqual(["one", large("two")]);
  await compact();
  for (let read = 0; read < 4; read++) {
    stream.drain();
    await world.settle();
  }
  const names = values().map((value) => value.trim());
  expect(names).toEqual(["one", "two", "three", "four", "six"]);
  stream.abort();
  await world.settle();
  expect([watchers(), stream.error]).toEqual([0, null]);
  world.stop();
});

test("a member that stops ends the calls that wait", async () => {
  const { world, lock, observe } = await setup();
  await lock(1n);
  const second = await lock(2n);
  const { stream } = await observe(9);
  world.member.stop(() => {});
  await world.settle();
  expect(second.error?.message).toBe("etcdserver: server stopped");
  expect(stream.error?.message).toBe("election: observe closed early");
});

test("a leader that has proclaimed a new value still loses its key with its lease", async () => {
  const { world, campaign } = await setup();
  const { election, lease } = world.member.services;
  const { leader } = (await campaign(1n, "first")).response;
  const successor = await campaign(2n, "successor");
  election.proclaim({ leader, value: utf8("second") }, newTestCall());
  await world.settle();
  expect([world.get("line/1"), successor.response]).toEqual(["second", null]);
  lease.leaseRevoke({ ID: 1n }, newTestCall());
  await world.settle();
  expect(world.get("line/1")).toBeNull();
  expect(successor.response.leader.lease).toBe(2n);
});

test("what locks and elections write for their clients is in the audit log", async () => {
  let text = "";
  const write = (lines: Uint8Array) => {
    text += utf8Text(lines);
  };
  const world = new MemberWorld({ audit: { write, prefix: "", users: [], methods: [] } }).start();
  const { lock, election } = world.member.api;
  const [key, value] = [utf8("of another"), utf8("v")];
  lock.unlock({ key }, newTestCall());
  await world.settle();
  election.proclaim({ leader: { name: key, key, rev: 0, lease: 0n }, value }, newTestCall());
  await world.settle();
  const lines = text.trimEnd().split("\n");
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { method: "DeleteRange", key: "of another" },
    { method: "LeaseGrant" },
    { method: "Txn", keys: ["of another"] },
  ]);
});

test("joining a long line does not scan it, and its clients get the lock in order", async () => {
  const world = new MemberWorld().start();
  const { lease, lock, kv } = world.member.services;
  const ids = Array.from({ length: 40 }, (_, i) => BigInt(i + 1));
  for (const ID of ids) lease.leaseGrant({ TTL: 1000, ID }, newTestCall());
  await world.settle();
  let scans = 0;
  const range = kv.range.bind(kv);
  kv.range = (request, call) => {
    if (request.range_end.length > 0) scans++;
    range(request, call);
  };
  const calls = ids.map((id) => {
    const call = leavableCall();
    lock.lock({ name: NAME, lease: id }, call);
    return call;
  });
  await world.settle();
  expect(scans).toBe(1);
  // Their successors must go on waiting for the holder.
  for (const at of [1, 2, 20]) calls[at].leave();
  await world.settle();
  const holders = () => ids.filter((_, at) => calls[at].response !== null).map(Number);
  expect(holders()).toEqual([1]);
  lock.unlock({ key: utf8("line/1") }, newTestCall());
  await world.settle();
  expect(holders()).toEqual([1, 4]);
  world.stop();
});

test.each(["lock", "campaign"])("%s removes only its own key without permission", async (name) => {
  const world = secured();
  const { lease, lock, election } = world.member.services;
  const [root, ann] = [world.login("root", "secret"), world.login("ann", "word")];
  for (const ID of [1n, 2n, 3n]) {
    world.call((call) => lease.leaseGrant({ TTL: 1000, ID }, call), { token: root });
  }
  const join = async (id: bigint, token: string) => {
    const call = newTestCall({ token });
    const request = { name: utf8("a"), lease: id, value: utf8("") };
    if (name === "lock") lock.lock(request, call);
    else election.campaign(request, call);
    await world.settle();
    return call;
  };
  await join(1n, root);
  const own = [await join(2n, ann), await join(0n, ann)];
  await join(3n, root);
  const borrowed = await join(3n, ann);
  const grant = { name: "ann", role: "writer" };
  world.call((call) => world.auth.userRevokeRole(grant, call), { token: root });
  world.call((call) => lease.leaseRevoke({ ID: 1n }, call), { token: root });
  await world.settle();
  for (const call of [...own, borrowed]) expect(call.error).not.toBeNull();
  expect(own[0].error.message).toBe("etcdserver: permission denied");
  const { lessor, store } = world.member.state;
  expect([store.keyCount(), lessor.leaseOf(utf8("a/3")), lessor.count()]).toEqual([1, 3n, 2]);
  world.stop();
});

test.each(["lock", "campaign"])(
  "%s keeps a key that the client's retry with a new token shares",
  async (name) => {
    const world = secured();
    const { lease, lock, election } = world.member.services;
    const root = world.login("root", "secret");
    for (const ID of [1n, 2n]) {
      world.call((call) => lease.leaseGrant({ TTL: 1000, ID }, call), { token: root });
    }
    const join = async (id: bigint, token: string) => {
      const call = newTestCall({ token });
      const request = { name: utf8("a"), lease: id, value: utf8("") };
      if (name === "lock") lock.lock(request, call);
      else election.campaign(request, call);
      await world.settle();
      return call;
    };
    await join(1n, root);
    const oldToken = world.login("ann", "word");
    const first = await join(2n, oldToken);
    const change = { name: "ann", password: "new", hashedPassword: "" };
    world.call((call) => world.auth.userChangePassword(change, call), { token: root });
    expect((await join(2n, oldToken)).error).not.toBeNull();
    const retry = await join(2n, world.login("ann", "new"));
    world.call((call) => lease.leaseRevoke({ ID: 1n }, call), { token: root });
    await world.settle();
    expect(retry.response).not.toBeNull();
    expect(world.member.state.lessor.leaseOf(utf8("a/2"))).toBe(2n);
    expect(first.error.message).toContain("the password was changed");
    world.stop();
  },
);

test.each(["lock", "campaign"])(
  "an interrupted %s keeps a key that is first, which a retry may have acquired",
  async (name) => {
    const { world, lock } = await setup();
    const { services, state } = world.member;
    await lock(1n);
    const shutdownHooks = new Set<() => void>();
    const call = newTestCall({ shutdownHooks });
    const request = { name: NAME, lease: 2n, value: utf8("") };
    if (name === "lock") services.lock.lock(request, call);
    else services.election.campaign(request, call);
    await world.settle();
    // The member applies the release, and is told to stop before the waiter has noticed it.
    services.lease.leaseRevoke({ ID: 1n }, newTestCall());
    world.run();
    for (const hook of shutdownHooks) hook();
    await world.settle();
    expect(call.error).toBe(errStopped);
    expect([...state.lessor.keysOf(2n)]).toHaveLength(1);
    world.stop();
  },
);

test("a shutdown ends waiters and observers, and only the holder stays in the line", async () => {
  const { world, lock } = await setup();
  const { services } = world.member;
  await lock(1n);
  const shutdownHooks = new Set<() => void>();
  const calls = [newTestCall({ shutdownHooks }), newTestCall({ shutdownHooks })];
  services.lock.lock({ name: NAME, lease: 2n }, calls[0]);
  services.election.campaign({ name: NAME, lease: 3n, value: utf8("") }, calls[1]);
  // The second observer's client does not read.
  for (const windowMessages of [10, 1]) {
    const stream = new ReadStream(windowMessages);
    Object.assign(stream, { context: calls[0].context });
    services.election.observe({ name: NAME }, stream);
    calls.push(stream);
  }
  await world.settle();
  expect(world.member.state.store.keyCount()).toBe(3);
  for (const hook of shutdownHooks) hook();
  await world.settle();
  expect(calls.map(({ error }) => error)).toEqual(Array(4).fill(errStopped));
  expect([world.member.state.store.keyCount(), shutdownHooks.size]).toEqual([1, 0]);
  world.stop();
});
