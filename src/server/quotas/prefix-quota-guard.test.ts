import { expect, test } from "bun:test";
import {
  decodeKeyValue,
  decodePutRequest,
  decodeTxnRequest,
  encoded,
  encodePutRequest,
  encodeTxnRequest,
  errNoLeader,
  errRequestTooManyRequests,
  GrpcCode,
  type LeaseGrantResponseInit,
  type PrefixQuotaInit,
  type PrefixQuotaListResponseInit,
  type PrefixQuotaSetResponseInit,
  ProtoWriter,
  type PutResponseInit,
  ReceivedWrite,
  type RequestOpInit,
  receivePut,
  receiveTxn,
  type TxnRequestInit,
  type TxnResponseInit,
} from "../../api/index.ts";
import { runSteps } from "../../base/budget.ts";
import { EMPTY_BYTES, prefixRangeEnd, utf8, utf8Text } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { forEachSeed, runs } from "../../io/testing/test-seed.ts";
import { withBudget } from "../../io/testing/with-budget.ts";
import { newTestStore, numbered } from "../../mvcc/testing/test-store.ts";
import { commandText } from "../../state/machine/index.ts";
import { txnOf } from "../../state/machine/testing/operations.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { RecordingProposer } from "../testing/stand-ins.ts";
import { newTestCall, type TestCall } from "../testing/test-call.ts";
import { MemberPrefixQuotas } from "./member-prefix-quotas.ts";
import { PrefixQuotaGuard } from "./prefix-quota-guard.ts";

class QuotaWorld extends MemberWorld {
  set(prefix: string, limit_bytes: number, puts_per_second = 0): string {
    const call = newTestCall<PrefixQuotaSetResponseInit>();
    const request = { prefix: utf8(prefix), limit_bytes, puts_per_second };
    this.member.services.settings.prefixQuotaSet(request, call);
    this.run();
    return call.error?.message ?? "";
  }

  quotas(): PrefixQuotaInit[] {
    const call = newTestCall<PrefixQuotaListResponseInit>();
    this.member.services.settings.prefixQuotaList({}, call);
    this.run();
    return [...call.response!.quotas!];
  }

  /** Returns the bytes used under each quota. */
  used(): Record<string, number> {
    return Object.fromEntries(
      this.quotas().map(({ prefix, used_bytes }) => [utf8Text(prefix!), used_bytes!]),
    );
  }

  txn(success: RequestOpInit[], failure: RequestOpInit[] = []): TestCall<TxnResponseInit> {
    const writer = new ProtoWriter();
    // The transaction has no compares, so its first branch runs.
    encodeTxnRequest(writer, { success, failure } satisfies TxnRequestInit);
    const call = newTestCall<TxnResponseInit>();
    this.member.services.kv.txn(decodeTxnRequest(writer.finish()), call);
    return call;
  }

  /** Runs everything to its end, then returns the call's error message, or "" for success. */
  outcome(call: TestCall<unknown>): string {
    this.run();
    expect(call.answered).toBe(true);
    return call.error?.message ?? "";
  }
}

const put = (key: string, bytes: number, lease = 0n): RequestOpInit => ({
  request_put: { key: utf8(key), value: new Uint8Array(bytes), lease },
});
const remove = (key: string, range_end = EMPTY_BYTES): RequestOpInit => ({
  request_delete_range: { key: utf8(key), range_end },
});
const filled = (bytes: number) => "x".repeat(bytes);
const FULL =
  /^etcdserver: quota exceeded for prefix \/e\/: the write needs \d+ more bytes, and \d+ of 100/;

test("a write that passes the limit is refused; smaller values and deletes never are", () => {
  const world = new QuotaWorld().start();
  world.put("/e/1", filled(56));
  world.run();
  expect(world.set("/e/", 100)).toBe("");
  expect(world.used()).toEqual({ "/e/": 60 });
  const refused = world.put("/e/2", filled(37));
  expect(world.outcome(refused)).toMatch(FULL);
  expect(refused.error!.code).toBe(GrpcCode.ResourceExhausted);
  expect(world.outcome(world.put("/e/2", filled(36)))).toBe("");
  expect(world.outcome(world.put("/f/2", filled(1000)))).toBe("");
  expect(world.set("/e/", 50)).toBe("");
  expect(world.outcome(world.put("/e/1", filled(56)))).toBe("");
  expect(world.outcome(world.put("/e/1", filled(55)))).toBe("");
  expect(world.outcome(world.put("/e/1", filled(56)))).toContain("99 of 50 bytes");
  expect(world.outcome(world.txn([remove("/e/1")]))).toBe("");
  expect(world.used()).toEqual({ "/e/": 40 });
  expect(world.quotas()[0]).toMatchObject({ limit_bytes: 50, refused: 2 });
  world.stop();
});

test("writes under way count, so many at once do not pass the limit together", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 100);
  const calls = Array.from({ length: 50 }, (_, i) => world.put(`/e/${i % 10}`, filled(16)));
  world.run();
  expect(calls.filter(({ error }) => error === null).length).toBe(5);
  expect(world.used()).toEqual({ "/e/": 100 });
  // Reserved bytes are free again.
  expect(world.outcome(world.txn([remove("/e/0")]))).toBe("");
  expect(world.outcome(world.put("/e/9", filled(16)))).toBe("");
  world.stop();
});

test("a transaction is taken or refused as a whole, by the more demanding branch", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 100);
  expect(world.outcome(world.txn([put("/e/a", 46), put("/e/b", 47)]))).toMatch(FULL);
  expect(world.used()).toEqual({ "/e/": 0 });
  expect(world.outcome(world.txn([put("/e/a", 46), put("/e/b", 46)]))).toBe("");
  // Deletes in a transaction make room for its puts, also deletes of ranges.
  expect(world.outcome(world.txn([put("/e/c", 40), remove("/e/a", utf8("/e/b"))]))).toBe("");
  expect(world.outcome(world.txn([put("/e/d", 40), remove("/e/b")]))).toBe("");
  expect(world.used()).toEqual({ "/e/": 88 });
  expect(world.outcome(world.txn([], [put("/e/e", 10)]))).toMatch(FULL);
  expect(world.outcome(world.txn([put("/f", 1)], [put("/e/e", 8)]))).toBe("");
  world.stop();
});

test("a transaction that is measured in steps is refused or reserves its room like any other", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 50_000);
  // Each transaction has 3000 keys of 10 bytes.
  const large = (name: string): RequestOpInit[] =>
    Array.from({ length: 60 }, (_, i) => ({
      request_txn: {
        success: Array.from({ length: 50 }, (_, j) => put(`/e/${name}/${10_000 + 50 * i + j}`, 0)),
      },
    }));
  const calls = [world.txn(large("a")), world.txn(large("b"))];
  expect(calls.map((call) => world.outcome(call))).toEqual([
    "",
    expect.stringContaining("quota exceeded"),
  ]);
  expect(world.used()).toEqual({ "/e/": 30_000 });
  world.stop();
});

test("what a transaction deletes more than once makes room once", () => {
  const world = new QuotaWorld().start();
  world.put("/e/1", filled(26));
  world.put("/e/2", filled(66));
  expect(world.set("/e/", 100)).toBe("");
  const within = (...success: RequestOpInit[]) => ({
    request_txn: { success, failure: success },
  });
  const one = remove("/e/1");
  const both = [one, remove("/e/0", utf8("/e/2"))];
  for (const deletes of [both, [within(one), within(...both)], [one, within(one)]]) {
    expect(world.outcome(world.txn([...deletes, put("/e/a", 27)]))).toMatch(FULL);
  }
  // The deleted range ends within the prefix, then covers all of it.
  expect(world.outcome(world.txn([remove("/d", utf8("/e/2")), put("/e/a", 27)]))).toMatch(FULL);
  // The key is first put with a smaller value, and then deleted.
  const twice = [within(put("/e/1", 0)), within(one)];
  expect(world.outcome(world.txn([...twice, put("/e/a", 27)]))).toMatch(FULL);
  expect(world.outcome(world.txn([...both, within(one), put("/e/a", 26)]))).toBe("");
  expect(world.used()).toEqual({ "/e/": 100 });
  world.stop();
});

test("what many writes at once delete or make smaller makes room for one of them", () => {
  const world = new QuotaWorld().start();
  expect(world.set("/e/", 100)).toBe("");
  for (const makeRoom of [remove("/e/1"), put("/e/1", 0), remove("/e/0", utf8("/e/2"))]) {
    expect(world.outcome(world.txn([remove("/e/", utf8("/e0"))]))).toBe("");
    world.put("/e/1", filled(76));
    world.run();
    const calls = Array.from({ length: 10 }, (_, i) => world.txn([makeRoom, put(`/e/a${i}`, 65)]));
    world.run();
    expect(calls.filter(({ error }) => error === null).length).toBe(1);
    // The next transaction may use the space that is left.
    expect(world.outcome(world.txn([remove("/e/a0"), put("/e/b", 66)]))).toBe("");
  }
  world.stop();
});

test("all quotas that a key falls under must hold", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 100);
  world.set("/e/a/", 50);
  expect(world.outcome(world.put("/e/a/1", filled(45)))).toContain(
    "quota exceeded for prefix /e/a/",
  );
  expect(world.outcome(world.put("/e/a/1", filled(44)))).toBe("");
  expect(world.outcome(world.put("/e/b", filled(47)))).toMatch(FULL);
  expect(world.outcome(world.put("/e/b", filled(46)))).toBe("");
  expect(world.used()).toEqual({ "/e/": 100, "/e/a/": 50 });
  world.stop();
});

test("a rate is refused above so many puts in a second, and says when to come again", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 0, 10);
  world.clock.advance(1000);
  const first = Array.from({ length: 15 }, (_, i) => world.put(`/e/${i}`));
  const errors = first.flatMap(({ error }) => (error === null ? [] : [error]));
  expect(errors.length).toBe(5);
  expect(errors[0]!.message).toContain("prefix /e/: each member accepts 10 writes per second");
  expect(errors[0]!).toMatchObject({ code: GrpcCode.ResourceExhausted, retryMs: 100 });
  expect(world.txn([remove("/e/1")]).error).toBeNull();
  world.clock.advance(100);
  // A transaction with more puts than the limit gets its turn, and later ones wait longer.
  expect(world.txn([put("/e/a", 1), put("/e/b", 1), put("/e/c", 1)]).error).toBeNull();
  expect(world.put("/e/1").error!.retryMs).toBe(300);
  world.clock.advance(300);
  expect(world.put("/e/1").error).toBeNull();
  world.stop();
});

test("the log of slow calls hears what a write under a quota asks for", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 100);
  const kept: object[] = [];
  const keepRequest = (request: object) => kept.push(request);
  const call = Object.assign(newTestCall<PutResponseInit>(), { keepRequest });
  const writer = new ProtoWriter();
  encodePutRequest(writer, { key: utf8("/e/1"), value: utf8("v") });
  world.member.services.kv.put(decodePutRequest(writer.finish()), call);
  expect(kept.map((request) => commandText(request as Uint8Array))).toEqual([
    expect.stringContaining('put:<key:"/e/1" value_size:1 >'),
  ]);
  world.stop();
});

test("quotas are there after a restart, and count before the first write", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 100, 7);
  world.put("/e/1", filled(90));
  world.run();
  world.stop();
  world.start();
  expect(world.put("/e/2", filled(3)).error?.message).toMatch(FULL);
  expect(world.quotas()).toMatchObject([{ limit_bytes: 100, puts_per_second: 7, used_bytes: 94 }]);
  expect(world.set("/e/", 0)).toBe("");
  expect(world.quotas()).toEqual([]);
  expect(world.outcome(world.put("/e/2", filled(300)))).toBe("");
  world.stop();
});

test("quotas that make no sense, or are too many, are refused", () => {
  const world = new QuotaWorld().start();
  expect(world.set("", 100)).toContain("the prefix must not be empty");
  expect(world.set("/a", -1)).toContain("a quota must not be negative");
  expect(world.set("/a", 0)).toContain("this prefix has no quota");
  expect(world.set(filled(1025), 1)).toContain("longer than 1024 bytes");
  for (let i = 0; i < 100; i++) expect(world.set(`/${i}`, 1)).toBe("");
  expect(world.set("/100", 1)).toContain("the maximum is 100");
  expect(world.set("/99", 2)).toBe("");
  world.stop();
});

test("through leases that end, restarts and full prefixes, totals stay right and below the limit", () => {
  const PREFIXES = ["/a", "/a/", "/b/"];
  const KEYS = ["/a", "/a/1", "/a/2", "/a/3", "/b/1", "/b/2", "/c"];
  forEachSeed(runs(12), (seed) => {
    const random = new SeededRandom(seed);
    const world = new QuotaWorld().start();
    let leases = 0n;
    const grant = (): bigint => {
      const call = newTestCall<LeaseGrantResponseInit>();
      world.member.services.lease.leaseGrant({ ID: ++leases, TTL: 2 }, call);
      expect(world.outcome(call)).toBe("");
      return leases;
    };
    const operation = (key: string, lease = 0n): RequestOpInit =>
      random.chance(0.7) ? put(key, random.below(120), lease) : remove(key);
    for (const prefix of PREFIXES) world.set(prefix, 150);
    for (let i = 0; i < Math.max(50, runs(150)); i++) {
      const choice = random.below(30);
      if (choice === 0) {
        world.stop();
        world.start();
      } else if (choice < 3) {
        world.run(3000);
      } else if (choice < 6) {
        const key = random.pick(KEYS);
        world.txn([remove(key, prefixRangeEnd(utf8(key))), put("/c", 5), put("/b/3", 60)]);
      } else {
        const lease = random.chance(0.2) ? grant() : 0n;
        // Writes several different keys at once.
        const keys = KEYS.filter(() => random.chance(0.7));
        while (keys.length > 1) {
          world.txn([operation(keys.pop()!, lease), operation(keys.shift()!)]);
        }
      }
      world.run();
      const used = world.used();
      for (const prefix of PREFIXES) {
        let bytes = 0;
        const { store } = world.member.state;
        for (const record of store.range(utf8(prefix), prefixRangeEnd(utf8(prefix)), {
          revision: 0,
          limit: 0,
          countOnly: false,
          keysOnly: false,
        }).kvs) {
          const { key, value } = decodeKeyValue(record);
          bytes += key.length + value.length;
        }
        expect([seed, i, prefix, used[prefix]]).toEqual([seed, i, prefix, bytes]);
        expect(bytes).toBeLessThanOrEqual(150);
      }
    }
    world.stop();
  });
});

test("prefixes that are not UTF-8 have distinct names in the metrics", () => {
  const world = new QuotaWorld().start();
  for (const prefix of [Uint8Array.of(47, 0xfe), Uint8Array.of(47, 0xff), utf8('/"é\ufffd')]) {
    world.member.services.settings.prefixQuotaSet({ prefix, limit_bytes: 100 }, newTestCall());
    world.run();
  }
  const names = world.member.edge.sample().prefixQuotas.map(({ prefix }) => prefix);
  expect(names.toSorted()).toEqual(['"/\\xfe"', '"/\\xff"', '/"é\ufffd']);
});

test("concurrent requests create at most 100 quotas", () => {
  const world = new QuotaWorld().start();
  const calls = [...new Array(101).keys(), 0].map((i) => {
    const call = newTestCall();
    const request = { prefix: utf8(`/${i}/`), limit_bytes: 1, puts_per_second: 0 };
    world.member.services.settings.prefixQuotaSet(request, call);
    return call;
  });
  const errors = calls.map((call) => world.outcome(call)).filter(Boolean);
  expect(errors).toEqual([expect.stringContaining("the maximum is 100")]);
  expect([world.set("/0/", 0), world.set("/100/", 1)]).toEqual(["", ""]);
  expect(world.quotas()).toHaveLength(100);
});

test("a write that fails gives back its bytes and the keys that made room for it", () => {
  const world = new QuotaWorld().start();
  world.put("/e/1", filled(46));
  world.set("/e/", 100);
  const replace = (lease) => world.outcome(world.txn([remove("/e/1"), put("/e/2", 96, lease)]));
  expect([replace(7n), replace(0n)]).toEqual([expect.stringContaining("lease not found"), ""]);
});

test("a pending write that shrinks a key makes no room for others", () => {
  const world = new QuotaWorld().start();
  world.put("/e/1", filled(96));
  world.set("/e/", 100);
  world.put("/e/1", "");
  expect(world.outcome(world.put("/e/2"))).toEndWith(
    "100 of 100 bytes are used; delete keys under the prefix, or raise the quota: cairn ctl quota set /e/ SIZE --endpoints URLS",
  );
});

test("a measurement is outdated once another write takes its room, or the quotas change", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 100);
  const guard = world.member.parts.prefixQuotas;
  const measure = (...deleted) =>
    runSteps(guard.measure(txnOf([...deleted.map((key) => remove(key)), put("/e/z", 1)])));
  const isOutdated = (demands) =>
    guard.admit(demands, newTestCall()).message === errRequestTooManyRequests.message;
  const last = measure();
  expect([measure("/e/1"), measure("/e/2", "/e/1"), measure("/e/2")].map(isOutdated)).toEqual([
    false,
    true,
    false,
  ]);
  world.set("/f/", 100);
  expect(isOutdated(last)).toBe(true);
});

test("an exhausted rate does not reject deletes beside puts under another quota", () => {
  const world = new QuotaWorld().start();
  world.set("/e/", 0, 1);
  world.set("/f/", 100);
  world.put("/e/1");
  expect(world.put("/e/1").error.message).toEndWith(
    "cairn ctl quota set /e/ --rate=N/s --endpoints URLS",
  );
  expect(world.outcome(world.txn([remove("/e/1"), put("/f/1", 1)]))).toBe("");
});

test("the response to a change has the quota with its use, once the keys are counted", () => {
  const world = new QuotaWorld().start();
  world.put("/e/1");
  world.set("/a/", 100);
  const prefix = utf8("/e/");
  const quotas = [9, 0].map((limit_bytes) => {
    const call = newTestCall();
    world.member.services.settings.prefixQuotaSet(
      { prefix, limit_bytes, puts_per_second: 0 },
      call,
    );
    world.run();
    return call.response.quota;
  });
  expect(quotas).toEqual([
    { prefix, limit_bytes: 9, puts_per_second: 0, used_bytes: 5, refused: 0 },
    { prefix },
  ]);
  expect(world.set("/e/", 0)).toContain("has no quota");
  expect(world.set("/e/", 1, -1)).toContain("must not be negative");
  expect(world.set(filled(1024), 1)).toBe("");
});

test("calls fail without a leader, and a proposed quota counts until its last proposal has failed", () => {
  const proposer = new RecordingProposer();
  const service = new MemberPrefixQuotas({
    guard: { uses: () => [] },
    reads: { wait: (done) => done(errNoLeader) },
    proposer,
  });
  const send = (name, method = "prefixQuotaSet") => {
    const call = newTestCall();
    service[method]({ prefix: utf8(`${name}`), limit_bytes: 1, puts_per_second: 0 }, call);
    return call;
  };
  expect(send("", "prefixQuotaList").error).toBe(errNoLeader);
  const calls = [0, ...new Array(100).keys()].map((name) => send(name));
  for (const at of [0, 1]) {
    expect(send("new").error.message).toContain("already 100 quotas");
    proposer.waiters[at].fail(errNoLeader);
    expect(calls[at].error).toBe(errNoLeader);
  }
  expect(send("new").error).toBeNull();
});

test("keys are counted at once at a start, and by one background task for each later quota", () => {
  const fixture = newTestStore();
  fixture.put(numbered(20), 5);
  const [tasks, quotas] = [[], { generation: -1 }];
  const guard = new PrefixQuotaGuard({
    quotas,
    store: fixture.store,
    background: { add: (task) => tasks.push(task) },
    clock: new SimClock(),
  });
  for (const [prefixes, taskCount] of [
    [["k"], 0],
    [["k1"], 1],
    [["k10"], 1],
    [[], 0],
  ]) {
    quotas.generation++;
    quotas.list = () => prefixes.map((prefix) => ({ prefix: utf8(prefix) }));
    const used = [];
    for (let i = 0; i < 2; i++)
      withBudget(0, () =>
        guard.read((uses) => used.push(...uses.map(({ usedBytes }) => usedBytes))),
      );
    expect([tasks.length, guard.isOn()]).toEqual([taskCount, prefixes.length > 0]);
    for (const task of tasks.splice(0)) while (withBudget(0, task));
    expect(used).toEqual(prefixes.flatMap(() => [200, 200]));
  }
});

test("a pending transaction that shrinks a prefix makes no room for others", () => {
  const world = new QuotaWorld().start();
  world.put("/e/1", filled(96));
  world.set("/e/", 100);
  const branch = [remove("/e/1"), put("/e/2", 0)];
  world.txn(branch, branch);
  expect(world.outcome(world.txn([remove("/e/1"), put("/e/3", 0)]))).toMatch(FULL);
});

test("a write that needs no room under any quota gets no reservation", () => {
  const world = new QuotaWorld().start();
  world.put("/e/1");
  world.set("/e/", 100);
  const [guard, call] = [world.member.parts.prefixQuotas, newTestCall()];
  expect(guard.measurePut(put("/f", 1).request_put)).toBeNull();
  expect(guard.admit(guard.measurePut(put("/e/1", 1).request_put), call)).toBe(call);
});

test.each([
  ["put", receivePut, encoded(encodePutRequest, put("/e/1", 97).request_put)],
  [
    "txn",
    receiveTxn,
    encoded(encodeTxnRequest, {
      compare: [{ key: utf8("/e/1"), version: 0 }],
      success: [put("/e/1", 97)],
    }),
  ],
])("a %s that is not decoded obeys the quota too", (method, receive, bytes) => {
  const [world, call, request] = [
    new QuotaWorld().start(),
    newTestCall(),
    receive(bytes, 0, bytes.length),
  ];
  expect(request).toBeInstanceOf(ReceivedWrite);
  world.set("/e/", 100);
  world.member.services.kv[method](request, call);
  expect(world.outcome(call)).toMatch(FULL);
});
