/**
 * Uses the client as programs do. Runs on Bun, Node and Deno, against any cluster of three members:
 * `RUNTIME scenarios.mjs '{"urls": [...], "faultsUrl": "..."}'`. Prints a line for each scenario.
 */
import assert from "node:assert/strict";
import { inspect } from "node:util";
import { z } from "zod";
import {
  CanceledError,
  CompactedError,
  type Condition,
  ConflictError,
  type ConnectOptions,
  connect as connectTo,
  type Kv,
  KvError,
  LeaseLostError,
  TimeoutError,
  UnavailableError,
  ValidationError,
} from "../../../src/client/public/index.ts";
import { until } from "../../support/until.ts";
import { FlakyProxy } from "./flaky-proxy.ts";

interface Cluster {
  readonly urls: readonly string[];
  /** Server that restarts the members or sends signals to them. */
  readonly faultsUrl: string;
  readonly kind: "cairn" | "etcd";
  /** Certificate authority, if the URLs are https. */
  readonly ca?: string;
  /** "fetch" uses that transport instead of sockets. */
  readonly transport?: string;
}

const { urls, faultsUrl, kind, ca, transport } = JSON.parse(process.argv[2]!) as Cluster;

function connect(to: string | readonly string[], options: ConnectOptions = {}): Kv {
  if (transport === "fetch") return connectTo(to, { ...options, fetch });
  return connectTo(to, { ...options, tls: ca === undefined ? undefined : { ca } });
}

async function failure(work: Promise<unknown>): Promise<KvError> {
  const error = await work.then(
    () => null,
    (reason) => reason,
  );
  assert(error instanceof KvError, `a KvError, not ${error}`);
  return error;
}

function aborted(signal: AbortSignal): Promise<KvError> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener("abort", () => resolve(signal.reason));
  });
}

/** Members are numbered in the order of the URLs. */
async function inject(fault: "restart" | NodeJS.Signals, member: number): Promise<void> {
  const response = await fetch(`${faultsUrl}${fault}/${member}`, { method: "POST" });
  assert(response.ok, await response.text());
}

/** Retries a call for as long as it gets no response. */
async function untilAnswered<Result>(call: () => Promise<Result>): Promise<Result> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof TimeoutError || error instanceof UnavailableError)) throw error;
    }
  }
}

/**
 * Holds a lock, a term and a lease, and watches, while faults happen. After each fault, `check` requires that a fenced
 * write succeeds, that nothing was lost, and that both kinds of watch deliver the write exactly once.
 */
async function withWorkload(
  namespace: string,
  faults: (
    check: () => Promise<void>,
    untilConnected: (member: number, isConnected: boolean) => Promise<void>,
  ) => Promise<void>,
): Promise<void> {
  const states = new Map<string, string>();
  const kv = connect(urls, { namespace, onConnection: ({ url, type }) => states.set(url, type) });
  const lock = await kv.lock("lock", { ttl: "30s" });
  const term = (await kv.elect("election", "me", { ttl: "30s" }).next()).value!;
  const lease = await kv.lease("30s");
  const { revision } = await kv.put("registered", "", { lease });
  const watches = [kv.watch("k/", { after: revision }), kv.watch("k/", { snapshot: true })];
  let count = 0;
  async function check(): Promise<void> {
    const key = `k/${count++}`;
    const changes = Promise.all(watches.map((watch) => watch.next()));
    changes.catch(() => {}); // It is awaited below.
    const conditions = [lock.fence, term.fence, kv.revision(key).is(0)];
    // A write to a member that has just failed has an unknown outcome, so it is retried with a condition.
    const timeout = "1s";
    await untilAnswered(() => kv.if(conditions, (t) => t.put(key, ""), undefined, { timeout }));
    const entries = await untilAnswered(() => kv.getMany([key, "registered"], { timeout }));
    assert(!entries.includes(null), "the fences hold and the lease is alive");
    for (const { value } of await changes) assert.equal(value!.entry.key, key);
    assert(![lock, term, lease].some(({ signal }) => signal.aborted));
  }
  try {
    await check();
    await faults(check, async (member, isConnected) => {
      // The fetch transport keeps no connections, and reports only on the members that it uses.
      if (transport === "fetch") return;
      await until(() => (states.get(urls[member]!) === "connected") === isConnected);
    });
  } finally {
    await kv.close();
  }
}

const scenarios: Readonly<Record<string, (kv: Kv) => Promise<void>>> = {
  async "text, bytes and JSON"(kv) {
    assert.equal(await kv.get("a"), null);
    const { revision } = await kv.put("a", "grüße\ufeff");
    const entry = (await kv.get("a"))!;
    assert.deepEqual([entry.key, entry.text(), String(entry)], ["a", "grüße\ufeff", "grüße\ufeff"]);
    assert.deepEqual([entry.revision, entry.created, entry.version], [revision, revision, 1]);
    await kv.put("a", { json: { level: 3 } });
    assert.deepEqual((await kv.get("a"))!.json(), { level: 3 });
    const odd = new Uint8Array([0, 255, 128]);
    await kv.put(odd, odd);
    const binary = (await kv.get(odd))!;
    assert.deepEqual([...binary.keyBytes, ...binary.bytes], [...odd, ...odd]);
    assert.throws(() => binary.key, /not UTF-8/);
    assert.throws(() => binary.text(), /not UTF-8/);
    assert.equal((await kv.get("a", { at: revision }))!.text(), "grüße\ufeff");
    const put = await kv.put("a", "new", { returnOld: true });
    assert.deepEqual(put.old!.json(), { level: 3 });
    assert.deepEqual([await kv.delete("a"), await kv.delete("a")], [true, false]);
  },

  async "writes on a condition"(kv) {
    const first = await kv.put("a", "1", { ifRevision: 0 });
    assert((await failure(kv.put("a", "2", { ifRevision: 0 }))) instanceof ConflictError);
    const second = await kv.put("a", "2", { ifRevision: first.revision });
    const then = await kv.if(
      [kv.revision("a").is(second.revision), kv.value("a").is("2")],
      (t) => [t.get("a"), t.put("b", "3"), t.delete("c")],
      (t) => t.get("b"),
    );
    assert(then.succeeded);
    const [entry, , existed] = then.result;
    assert.deepEqual([String(entry), existed], ["2", false]);
    const otherwise = await kv.if(
      kv.version("a").isAbove(9),
      () => [],
      (t) => t.get("b"),
    );
    assert(!otherwise.succeeded);
    assert.equal(String(otherwise.result), "3");
    assert(!(await kv.if(kv.revision("a").is(1), (t) => t.delete("a"))).succeeded);
    assert((await failure(kv.delete("a", { ifRevision: 1 }))) instanceof ConflictError);
    assert.equal(await kv.delete("a", { ifRevision: second.revision }), true);
  },

  async "ranges of any size"(kv) {
    const names = Array.from({ length: 1000 }, (_, n) => `k/${String(n).padStart(4, "0")}`);
    for (let from = 0; from < names.length; from += 100) {
      const part = names.slice(from, from + 100);
      await kv.if([], (t) => part.map((name) => t.put(name, "v".repeat(1000))));
    }
    const read = async (options: object) => {
      const keys: string[] = [];
      for await (const { key } of kv.list("k/", options)) keys.push(key);
      return keys;
    };
    assert.deepEqual(await read({}), names);
    assert.deepEqual(await read({ reverse: true, keysOnly: true }), names.toReversed());
    assert.deepEqual(await read({ limit: 150 }), names.slice(0, 150));
    const before = (await kv.get(names[0]!))!.revision;
    assert.deepEqual([await kv.count("k/"), await kv.deleteAll("k/")], [1000, 1000]);
    assert.deepEqual([await kv.count("k/"), await read({ at: before })], [0, names.slice(0, 100)]);
  },

  async "transactions repeat their work"(kv) {
    const add = () =>
      kv.transaction(async (t) => {
        const count = (await t.get("count"))?.json<number>() ?? 0;
        t.put("count", { json: count + 1 });
        assert.equal((await t.get("count"))!.json(), count + 1);
      });
    await Promise.all(
      Array.from({ length: 4 }, async () => [await add(), await add(), await add()]),
    );
    assert.equal((await kv.get("count"))!.json(), 12);
    const one = kv.transaction(
      async (t) => {
        await t.get("count");
        await kv.put("count", "another");
        t.put("count", "mine");
      },
      { tries: 2 },
    );
    assert((await failure(one)) instanceof ConflictError);
  },

  async "keys have parts, and putMany loads them"(kv) {
    const numbers = Array.from({ length: 300 }, (_, n) => n - 150);
    const order = (user: string, n: number) => ["users", user, "orders", n];
    const value = "v".repeat(20_000);
    assert.equal(await kv.putMany(numbers.toReversed().map((n) => [order("ann", n), value])), 300);
    const changes = kv.watch(["users", "ann/orders"], { snapshot: true });
    await kv.putMany([
      [order("ann/orders", 1), "", { ttl: "1h" }],
      [order("anna", 1), ""],
    ]);
    assert.deepEqual((await changes.next()).value!.entry.parts, order("ann/orders", 1));
    const listed: unknown[] = [];
    const options = { keysOnly: true, end: order("ann", 149) };
    for await (const { parts } of kv.list(["users", "ann"], options)) listed.push(parts[3]);
    assert.deepEqual(listed, numbers.slice(0, -1));
    await kv.lock(["locks", "a"]);
    assert.notEqual(await kv.tryLock(["locks", "a/b"]), null);
    assert.deepEqual([await kv.deleteAll(["users", "ann"]), await kv.count(["users"])], [300, 2]);
  },

  async "ranges are deleted with one write"(kv) {
    const event = (at: number) => ["events", at];
    const left = async () => {
      const numbers: unknown[] = [];
      for await (const { parts } of kv.list(["events"])) numbers.push(parts[1]);
      return numbers;
    };
    await kv.putMany(Array.from({ length: 300 }, (_, at) => [event(at - 100), ""]));
    await kv.put(["events"], "");
    const { revision } = await kv.put(["events2", 1], "");
    assert.equal(await kv.deleteRange(["events"], { start: event(5), end: event(5) }), 0);
    assert.equal(await kv.deleteRange(["events"], { start: event(6), end: event(5) }), 0);
    assert.equal(await kv.deleteRange(["events"], { end: event(190) }), 290);
    const first = await kv.if([], (t) => [
      t.deleteRange(["events"], { start: event(195), end: event(191) }),
      t.deleteRange(["events"], { start: event(191), end: event(193) }),
      t.deleteRange(["events"], { start: event(195) }),
    ]);
    assert.deepEqual([first.result, first.revision], [[0, 2, 5], revision + 2]);
    assert.deepEqual(await left(), [190, 193, 194]);
    const second = await kv.if(
      kv.version("missing").isAbove(0),
      (t) => t.deleteAll(""),
      (t) => [t.deleteAll(["events"]), t.put("log", "", { ttl: "1h" })],
    );
    assert.deepEqual([second.result, await kv.count("")], [[3, undefined], 3]);
  },

  async "keys with a TTL expire, and failed puts leave no lease"(kv) {
    const leases = async () => (await kv.etcd.leaseLeases()).leases.map(({ ID }) => ID);
    const { revision } = await kv.put("a", "1", { ttl: "2s", ifRevision: 0 });
    const before = await leases();
    const conflict = await failure(kv.put("a", "2", { ttl: "1h", ifRevision: 1 }));
    assert(conflict instanceof ConflictError);
    assert.equal((await failure(kv.put("b", "v".repeat(3e6), { ttl: "1h" }))).code, "LIMIT");
    // The list of leases is local to a member, which may be a moment behind.
    await until(async () => (await leases()).every((id) => before.includes(id)));
    const changes = kv.watch("a", { after: revision });
    assert.equal((await changes.next()).value!.type, "delete");
  },

  async "a TTL is set in a transaction, kept by a write and refreshed without one"(kv) {
    await kv.transaction(async (t) => {
      t.put("a", "1", { ttl: "1h" });
      t.put("b", "1", { ttl: "1h" });
    });
    const [a, b] = await kv.getMany(["a", "b"]);
    assert.notEqual(a!.lease, b!.lease);
    const { revision } = await kv.put("a", "2", { lease: a!.lease });
    const secondsLeft = async ({ lease }: { lease: string | null }) =>
      (await kv.etcd.leaseTimeToLive({ ID: BigInt(`0x${lease}`) })).TTL;
    await until(async () => (await secondsLeft(b!)) < 3598);
    const refreshed = (await kv.refresh("a"))!;
    assert.deepEqual([refreshed.value, refreshed.revision], ["2", revision]);
    assert((await secondsLeft(a!)) - (await secondsLeft(b!)) >= 2);
    assert.equal(await kv.refresh("missing"), null);
  },

  async "increments of several clients are exact"() {
    const key = `counters/${crypto.randomUUID()}`;
    const clients = Array.from({ length: 12 }, () => connect(urls, { timeout: "2m" }));
    const values = await Promise.all(clients.map((each) => each.increment(key, 1, { ttl: "1h" })));
    assert.deepEqual(
      values.sort((a, b) => a - b),
      clients.map((_, at) => at + 1),
    );
    assert.notEqual((await clients[0]!.get(key))!.lease, null);
    await Promise.all(clients.map((each) => each.close()));
  },

  async "getMany reads one revision"(kv) {
    const names = ["a", ...Array.from({ length: 400 }, (_, n) => `none/${n}`), "z"];
    const write = (n: number) => kv.if([], (t) => [t.put("a", `${n}`), t.put("z", `${n}`)]);
    const { revision } = await write(0);
    for (let n = 1; n <= 5; n++) {
      const [entries] = await Promise.all([kv.getMany(names, { serializable: n === 5 }), write(n)]);
      assert.equal(entries.length, names.length);
      assert.equal(entries[0]!.revision, entries.at(-1)!.revision);
    }
    assert.equal((await kv.getMany(["z", "b", "a"], { at: revision })).join(), "0,,0");
  },

  async "cursors outlive a compaction"(kv) {
    await kv.if([], (t) => ["a", "b", "c", "d"].map((key) => t.put(key, "")));
    const read = async (options: object) => {
      const page = kv.list("", { limit: 2, ...options });
      let keys = "";
      for await (const { key } of page) keys += key;
      return { keys, cursor: page.cursor, revision: page.revision };
    };
    const [first, last] = [await read({}), await read({ reverse: true })];
    const { cursor, revision: at } = first;
    await kv.delete("c");
    assert.deepEqual(await read({ cursor, at }), { keys: "cd", cursor: null, revision: at });
    await kv.etcd.compact({ revision: (await kv.put("e", "")).revision });
    await until(() =>
      read({ cursor, at }).then(
        () => false,
        (error) => error instanceof CompactedError,
      ),
    );
    const [second, back] = [
      await read({ cursor }),
      await read({ cursor: last.cursor, reverse: true }),
    ];
    assert.deepEqual([first.keys, second.keys, last.keys, back.keys], ["ab", "de", "dc", "ba"]);
    assert.deepEqual([second.cursor, back.cursor], [null, null]);
  },

  async "a watch reports the end of an empty snapshot"(kv) {
    const events = kv.watch("k/", { snapshot: true, ready: true });
    const ready = (await events.next()).value!;
    const { revision } = await kv.put("k/1", "");
    assert(ready.type === "ready" && ready.revision < revision);
    assert.equal((await events.next()).value!.type, "put");
  },

  async "a view has whole transactions, and catches up after a compaction"(kv) {
    const prefix = `view ${Date.now()}/`;
    const proxy = await FlakyProxy.start(urls[0]!);
    await using reader = connect(proxy.url);
    await using writer = connect(urls, { namespace: prefix });
    await writer.putMany(Array.from({ length: 300 }, (_, at) => [[at], { json: 0 }] as const));
    const errors: Error[] = [];
    const onError = (error: Error) => errors.push(error);
    const view = await reader.view(prefix, { schema: z.number(), onError, maxAge: "1h" });
    const sums = new Set<number>();
    view.subscribe(() => sums.add([...view.snapshot().values()].reduce((a, b) => a + b)));
    for (let n = 1; n <= 20; n++) {
      if (n % 5 === 0) proxy.cut();
      await writer.if([], (t) => [
        t.put([0], { json: n }),
        t.put([1], { json: -n }),
        t.delete([n + 1]),
      ]);
      const { revision } = await kv.put("other", "");
      if (n % 10 === 0) await kv.etcd.compact({ revision });
      await untilAnswered(() => view.sync());
      assert.deepEqual([view.get([0]), view.snapshot().size], [n, 300 - n]);
    }
    await writer.put([0], "no number");
    await untilAnswered(() => view.sync());
    assert.deepEqual([view.get([0]), view.invalid.size, view.stale], [20, 1, false]);
    assert.deepEqual([...sums], [0]);
    assert(errors.length === 1 && errors[0] instanceof ValidationError);
    proxy.stop();
  },

  async "history and revisionAt work with cairn, and say so with etcd"(kv) {
    const { revision } = await kv.put("a", "1");
    await kv.delete("a");
    const changes = kv.history("a");
    if (kind === "etcd") {
      assert.match((await failure(changes.next())).message, /need cairn/);
      assert.match((await failure(kv.revisionAt(new Date()))).message, /need cairn/);
      return;
    }
    const seen = [];
    for await (const { type, entry, time } of changes) seen.push([type, entry.key, time !== null]);
    assert.deepEqual(seen, [
      ["delete", "a", true],
      ["put", "a", true],
    ]);
    assert((await kv.revisionAt(new Date(Date.now() + 2000))) > revision);
  },

  async "values are validated, and entries are readable"(kv) {
    const schema = z.object({ level: z.number() });
    assert((await failure(kv.put("a", { json: {}, schema }))) instanceof ValidationError);
    await kv.put("a", { json: { level: 3 }, schema });
    const entry = (await kv.get("a"))!;
    assert.equal(entry.json(schema).level, 3);
    assert.equal((await Response.json(entry).json()).value, '{"level":3}');
    assert.match(inspect(entry), /^Entry \{\s+key: .a.,\s+value: .+level/);
  },

  async "one of many tryLock calls succeeds, and its fence ends with it"(kv) {
    const attempts = await Promise.all(Array.from({ length: 6 }, () => kv.tryLock("l")));
    const [lock, ...others] = attempts.filter((each) => each !== null);
    assert.deepEqual([others.length, await kv.count("l/"), await kv.tryLock("l")], [0, 1, null]);
    const write = async (fence: Condition) => (await kv.if(fence, (t) => t.put("a", ""))).succeeded;
    assert(await write(lock!.fence));
    const waiting = kv.lock("l");
    await until(async () => (await kv.count("l/")) === 2);
    await lock!.release();
    const next = await waiting;
    assert.deepEqual([await write(lock!.fence), await write(next.fence)], [false, true]);
    assert(next.token > lock!.token);
  },

  async "a watch survives its connections"(kv) {
    const proxy = await FlakyProxy.start(urls[0]!);
    const reader = connect(proxy.url, { namespace: "watch/" });
    const writer = connect(urls, { namespace: "watch/" });
    const { revision } = await kv.put("start", "");
    const seen: string[] = [];
    const following = (async () => {
      for await (const { type, entry } of reader.watch("k", { after: revision })) {
        seen.push(`${type} ${entry.text()}`);
        if (seen.length === 100) return;
      }
    })();
    for (let n = 0; n < 100; n++) {
      await writer.put("k", String(n));
      if (n % 20 === 10) proxy.cut();
    }
    await following;
    assert.deepEqual(
      seen,
      Array.from({ length: 100 }, (_, n) => `put ${n}`),
    );
    await Promise.all([reader.close(), writer.close()]);
    proxy.stop();
  },

  async "compacted history"(kv) {
    await kv.put("a", "1");
    const { revision } = await kv.put("b", "1");
    const changes = kv.watch("", { snapshot: true });
    const next = async () => {
      const { type, entry } = (await changes.next()).value!;
      return `${type} ${entry.key}`;
    };
    assert.deepEqual([await next(), await next()], ["put a", "put b"]);
    const latest = await kv.put("c", "1");
    await kv.delete("a");
    await kv.etcd.compact({ revision: latest.revision });
    assert.deepEqual([await next(), await next()], ["put c", "delete a"]);
    await changes.return();
    // A member that has not applied the compaction yet still serves the history. A linearizable read waits for it.
    for (const url of urls) {
      const member = connect(url);
      await member.get("a");
      await member.close();
    }
    const error = await failure(kv.watch("", { after: revision - 1 }).next());
    assert(error instanceof CompactedError);
    assert.equal(error.oldestRevision, latest.revision);
    assert((await failure(kv.get("a", { at: revision }))) instanceof CompactedError);
  },

  async "leases keep themselves alive, and tell when they are lost"(kv) {
    const proxy = await FlakyProxy.start(urls[0]!);
    const cutOff = connect(proxy.url);
    const [kept, revoked, lost] = await Promise.all([
      kv.lease("4s"),
      kv.lease("4s"),
      cutOff.lease("6s"),
    ]);
    await kv.put("kept", "", { lease: kept });
    await kv.put("lost", "", { lease: lost.id });
    proxy.isDown = true;
    proxy.cut();
    await kv.etcd.leaseRevoke({ ID: BigInt(`0x${revoked.id}`) });
    assert((await aborted(revoked.signal)) instanceof LeaseLostError);
    assert((await aborted(lost.signal)) instanceof LeaseLostError);
    assert.notEqual(await kv.get("lost"), null, "the signal comes before the end of the key");
    for await (const { type } of kv.watch("lost")) if (type === "delete") break;
    assert.deepEqual([(await kv.get("kept"))!.lease, kept.signal.aborted], [kept.id, false]);
    await kept.release();
    assert.deepEqual([await kv.get("kept"), kept.signal.aborted], [null, true]);
    assert((await failure(kv.put("kept", "", { lease: kept }))) instanceof LeaseLostError);
    proxy.stop();
    await cutOff.close();
  },

  async "locks exclude each other and have growing tokens"(kv) {
    let holders = 0;
    const tokens: number[] = [];
    const use = async () => {
      const lock = await kv.lock("l");
      assert.equal(++holders, 1);
      tokens.push(lock.token);
      await kv.get("l");
      holders--;
      await lock.release();
    };
    await Promise.all([use(), use(), use(), use()]);
    assert.deepEqual(
      tokens,
      tokens.toSorted((a, b) => a - b),
    );
    const lock = await kv.lock("l");
    const signal = AbortSignal.timeout(200);
    assert((await failure(kv.lock("l", { signal }))) instanceof CanceledError);
    assert.equal(await kv.count("l/"), 1);
    await kv.deleteAll("l/");
    assert((await aborted(lock.signal)) instanceof LeaseLostError);
    await lock.release();
  },

  async "an election has one leader at a time"(kv) {
    const proxy = await FlakyProxy.start(urls[1]!);
    const cutOff = connect(proxy.url, { namespace: "elect/" });
    const events: string[] = [];
    let second = Promise.resolve();
    for await (const term of cutOff.elect("e", "first", { ttl: "2s" })) {
      const other = connect(urls, { namespace: "elect/" });
      second = (async () => {
        for await (const next of other.elect("e", "second")) {
          events.push("second leads");
          assert(next.token > term.token);
          assert.equal(String(await other.leader("e")), "second");
          break;
        }
        await other.close();
      })();
      proxy.isDown = true;
      proxy.cut();
      await aborted(term.signal);
      events.push("first has stopped");
      break;
    }
    await second;
    assert.deepEqual(events, ["first has stopped", "second leads"]);
    assert.equal(await kv.get("e"), null);
    proxy.stop();
    await cutOff.close();
  },

  async "errors say whether the write may have happened"(kv) {
    const proxy = await FlakyProxy.start(urls[0]!);
    const client = connect(proxy.url, { namespace: "errors/", timeout: "500ms" });
    await client.put("a", "1", { timeout: "30s" });
    proxy.freeze();
    proxy.isDown = true;
    const lost = await failure(client.put("a", "2"));
    assert(lost instanceof TimeoutError);
    assert.equal(lost.mayHaveHappened, true);
    const read = await failure(client.get("a"));
    assert.equal(read.mayHaveHappened, false);
    proxy.cut();
    await failure(client.get("a"));
    const refused = await failure(client.put("a", "3"));
    assert.deepEqual([refused.code, refused.mayHaveHappened], ["TIMEOUT", false]);
    const controller = new AbortController();
    const waiting = failure(client.put("a", "4", { signal: controller.signal }));
    controller.abort(new Error("enough"));
    const canceled = await waiting;
    assert.deepEqual([canceled.name, canceled.mayHaveHappened], ["AbortError", false]);
    assert.equal((canceled.cause as Error).message, "enough");
    await client.close();
    assert((await failure(client.get("a"))) instanceof CanceledError);
    proxy.stop();
    assert.equal((await failure(kv.put("a", "", { lease: "7" }))).code, "LEASE_LOST");
    await assert.rejects(kv.put("", ""), TypeError);
    assert.equal((await failure(kv.put("big", "v".repeat(3_000_000)))).code, "LIMIT");
  },

  async "users get new tokens by themselves"(kv) {
    const { etcd } = kv;
    const roleGrant = {
      name: "app",
      perm: { permType: 2, key: new Uint8Array(1), range_end: new Uint8Array(1) },
    };
    await etcd.roleAdd({ name: "app" });
    await etcd.roleGrantPermission(roleGrant);
    for (const [name, role] of [
      ["root", "root"],
      ["ann", "app"],
    ] as const) {
      await etcd.userAdd({ name, password: "secret" });
      await etcd.userGrantRole({ user: name, role });
    }
    await etcd.authEnable();
    // On a busy machine, bcrypt can take longer than the default timeout.
    const timeout = "60s";
    const root = connect(urls, { user: "root", password: "secret", timeout });
    try {
      assert.equal((await failure(kv.get("a", { timeout }))).code, "DENIED");
      const wrong = connect(urls, { user: "ann", password: "wrong", timeout });
      assert.equal((await failure(wrong.get("a"))).code, "DENIED");
      await wrong.close();
      const ann = connect(urls, { user: "ann", password: "secret", namespace: "ann/", timeout });
      const changes = ann.watch("");
      const first = changes.next();
      await ann.put("a", "1");
      await root.etcd.userAdd({ name: "bob", password: "secret" });
      await ann.put("a", "2");
      assert.equal((await first).value!.type, "put");
      const view = await ann.view("", { onError() {} });
      await root.etcd.userRevokeRole({ name: "ann", role: "app" });
      await root.put("ann/a", "3");
      assert.equal((await failure(view.sync())).code, "DENIED");
      if (kind === "cairn") assert.equal((await failure(ann.history("a").next())).code, "DENIED");
      await root.etcd.userGrantRole({ user: "ann", role: "app" });
      await view.sync();
      assert.equal(view.get("a"), "3");
      await ann.close();
    } finally {
      await root.etcd.authDisable();
      await root.close();
    }
  },

  "two faults: two members restart, and then the third one hangs": () =>
    withWorkload("restarts/", async (check, untilConnected) => {
      for (const member of [0, 1]) {
        await inject("SIGKILL", member);
        await untilConnected(member, false);
        await check();
        await inject("restart", member);
        // No call asks for this connection.
        await untilConnected(member, true);
      }
      await inject("SIGSTOP", 2);
      await check().finally(() => inject("SIGCONT", 2));
      await check();
    }),

  "two faults: a member is killed, and then the cluster loses quorum": () =>
    withWorkload("quorum/", async (check, untilConnected) => {
      await inject("SIGKILL", 0);
      await check();
      await inject("SIGKILL", 1);
      await untilConnected(1, false);
      await Promise.all([check(), inject("restart", 0), inject("restart", 1)]);
      await check();
    }),

  async "members that are killed lose nothing"(kv) {
    const acknowledged: string[] = [];
    for (let n = 0; n < 150; n++) {
      if (n === 50) await inject("SIGKILL", 0);
      const name = `k/${n}`;
      const wait = () => new Promise((resolve) => setTimeout(resolve, 20));
      await kv.put(name, "").then(
        () => acknowledged.push(name),
        (error: KvError) => {
          assert(error instanceof KvError);
          return wait();
        },
      );
    }
    const there = new Set<string>();
    for await (const { key } of kv.list("k/")) there.add(key);
    assert(acknowledged.length > 100, `only ${acknowledged.length} writes`);
    assert.deepEqual(
      acknowledged.filter((name) => !there.has(name)),
      [],
    );
  },
};

const LIMIT_MS = 60_000;
const only = process.argv[3] ?? "";

for (const [name, run] of Object.entries(scenarios)) {
  if (!name.includes(only)) continue;
  const kv = connect(urls, { namespace: `${name} ${Date.now()}/` });
  const startMs = performance.now();
  // Leases and locks that are held do not keep the program running.
  let timer: NodeJS.Timeout;
  const limit = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error("it takes too long")), LIMIT_MS);
  });
  try {
    await Promise.race([run(kv), limit]);
    console.log(`ok: ${name} (${Math.round(performance.now() - startMs)} ms)`);
  } catch (error) {
    console.log(`FAILED: ${name}`, error);
    process.exitCode = 1;
  }
  clearTimeout(timer!);
  await kv.close();
}

// A leader keeps the program running, even if it only waits for the end of its term.
for await (const term of connect(urls).elect("last", "me")) {
  setTimeout(() => term.release(), 200).unref();
  await aborted(term.signal);
  break;
}

// The program ends although nobody closes this client.
await connect(urls).lease("60s");
