// Transactions of one client beside each other, in simulated time.
import { expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { pause } from "../../io/index.ts";
import { EtcdClient } from "../index.ts";
import { addTo, contend, dequeue, SimulatedStore, transfer } from "../testing/simulated-store.ts";
import { Kv } from "./index.ts";
import { Turn } from "./turns.ts";

function simulate(body) {
  const store = new SimulatedStore();
  return store.run(() => body(new Kv(new EtcdClient(store)), store));
}

const times = (length, make) => Promise.all(Array.from({ length }, (_, at) => make(at)));
const failure = (promise) => promise.then(Error, (error) => error);
const fillQueue = (kv) =>
  kv.transaction(async (t) => times(150, (at) => t.put(["queue", at], "task")));

function slowly({ clock }, delayMs, work = addTo("a")) {
  return async (t) => {
    await work(t);
    await pause(clock, delayMs);
  };
}

async function durationMs({ clock }, promise) {
  const startMs = clock.monotonicMs();
  await promise;
  return clock.monotonicMs() - startMs;
}

/** Starts a transaction on "a" that loses once. Resolves when its second attempt has the turn, and runs `then`. */
function holdTurn(kv, then) {
  const { promise, resolve } = Promise.withResolvers();
  let attempts = 0;
  const done = kv.transaction(async (t) => {
    await addTo("a")(t);
    if (++attempts === 1) return kv.put("a", "0");
    resolve({ done });
    return then();
  });
  return promise;
}

/** Returns a transaction that always loses to a plain put. */
function alwaysLosing(kv, attempts) {
  return async (t) => {
    attempts.count++;
    await t.get("other");
    await addTo("a")(t);
    await kv.put("a", "0");
  };
}

test.each([
  ["a slow function", () => 30],
  ["a function that has become slower", (attempt) => (attempt === 1 ? 10 : 300)],
])("%s commits beside a busy loop", (_, delayMsOf) =>
  simulate(async (kv, store) => {
    let [attempts, isRunning] = [0, true];
    const loop = (async () => {
      while (isRunning) await kv.namespace("").transaction(addTo("a"));
    })();
    await kv.transaction((t) => slowly(store, delayMsOf(++attempts))(t), { tries: 3 });
    isRunning = false;
    await loop;
  }),
);

// Without turns, one worker commits 200 times a second, and 16 reach 207 with waits of more than a second.
test.each([
  ["a counter", addTo("a")],
  ["the head of a queue", dequeue],
])("16 workers share %s evenly", (_, work) =>
  simulate(async (kv, store) => {
    await fillQueue(kv);
    const { perSecond, longestMs } = await contend(kv, store, 16, () => work, 500);
    expect(perSecond).toBeGreaterThan(190);
    expect(longestMs).toBeLessThan(120);
  }),
);

test("transactions on disjoint keys do not wait", () =>
  simulate(async (kv, store) => {
    const burst = times(300, (at) => kv.transaction(addTo(["own", at])));
    expect(await durationMs(store, burst)).toBeLessThanOrEqual(6);
  }));

test("the work for a burst on one key does not grow with the square of its size", () =>
  simulate(async (kv) => {
    const { take } = Turn.prototype;
    let comparisons = 0;
    using _ = spyOn(Turn.prototype, "take").mockImplementation(function (footprint, expectedMs) {
      const { reads } = footprint;
      const has = (id) => ++comparisons && reads.has(id);
      const counted = { has, get: (id) => reads.get(id) };
      return take.call(this, { ...footprint, reads: counted }, expectedMs);
    });
    await times(500, () => kv.transaction(addTo("a"), { tries: 2 }));
    expect((await kv.get("a")).json()).toBe(500);
    expect(comparisons).toBeLessThan(500 * 80);
  }));

test("a burst on one key does not hold back the rivals on another", () =>
  simulate(async (kv, store) => {
    const burst = times(200, () => kv.transaction(addTo("a")));
    const others = times(40, () => kv.transaction(addTo("b")));
    expect(await durationMs(store, others)).toBeLessThan(40 * 6);
    await burst;
  }));

/** Returns a function that requests a turn to read and write some keys. Time stands still, so no turn expires. */
function turnsOfOneClient() {
  const etcd = { clock: { monotonicMs: () => 0 } };
  const untilWoken = (_delayMs, _signal, wake) => once(wake.signal, "abort");
  return (keys, revision) => {
    const turn = new Turn({ root: { etcd }, etcd, pause: untilWoken }, undefined, 1000);
    const reads = new Map(keys.map((key) => [key, 1]));
    const writes = new Map(keys.map((key) => [key, { request_put: {} }]));
    return { turn, taken: turn.take({ reads, writes, parts: [], ranges: [], revision }) };
  };
}

test("a commit behind a long queue learns that it is outdated", async () => {
  const request = turnsOfOneClient();
  const queue = Array.from({ length: 40 }, () => request(["a"]));
  const commit = request(["a"], 1);
  for (const [at, { turn }] of queue.entries()) turn.end(at === 1 ? 2 : 0);
  expect(await commit.taken).toBe(false);
});

test("waiters that were set aside get their turn beside many unrelated transactions", async () => {
  const request = turnsOfOneClient();
  for (let at = 0; at < 255; at++) request([`own/${at}`]);
  const wide = [request(["a", "b"]), request(["a", "b"])];
  for (let count = 0; count < 31; count++) request(["a"]);
  const [lastBlocked, setAside] = [request(["b"]), request(["b"])];
  for (const { turn } of [...wide, lastBlocked]) turn.end();
  await setImmediate();
  expect(Bun.peek.status(setAside.taken)).toBe("fulfilled");
});

test("a waiting transaction does not hold back others that overlap only with it", () =>
  simulate(async (kv, store) => {
    const { perSecond } = await contend(kv, store, 16, transfer, 300);
    expect(perSecond).toBeGreaterThan(750);
  }));

test("the producers and the consumers of a queue do not wait for each other", () =>
  simulate(async (kv, store) => {
    await fillQueue(kv);
    let next = 1000;
    const [consumers, producers] = await Promise.all([
      contend(kv, store, 4, () => slowly(store, 10, dequeue), 200),
      contend(kv, store, 4, () => addTo(["queue", next++]), 200),
    ]);
    expect(producers.longestMs).toBeLessThanOrEqual(6);
    expect(consumers.longestMs).toBeLessThan(80);
  }));

test("a transaction on many keys is not overtaken forever", () =>
  simulate(async (kv, store) => {
    const keys = ["a", "b", "c"];
    const workOf = (at) => slowly(store, 20 + at, addTo(keys[at % keys.length]));
    const loops = contend(kv, store, 12, workOf, 1500);
    await pause(store.clock, 100);
    const wide = kv.transaction(slowly(store, 50, addTo(...keys)));
    expect(await durationMs(store, wide)).toBeLessThan(800);
    await loops;
  }));

test.each([
  ["functions", 3000, 4],
  ["commits", 0, 1000],
])("slow %s keep their turns, however long the queue takes", (_, delayMs, writeMs) =>
  simulate(async (kv, store) => {
    store.writeMs = writeMs;
    await kv.transaction(addTo("b"));
    let attempts = 0;
    await times(8, () => kv.transaction((t) => ++attempts && slowly(store, delayMs)(t)));
    expect([attempts, (await kv.get("a")).json()]).toEqual([15, 8]);
  }),
);

test("a hanging function costs its rivals one turn", () =>
  simulate(async (kv, store) => {
    await holdTurn(kv, () => new Promise(() => {}));
    const rivals = times(4, () => kv.transaction(addTo("a")));
    expect(await durationMs(store, rivals)).toBeWithin(100, 250);
  }));

test("a function that throws ends its turn", () =>
  simulate(async (kv, store) => {
    const { done } = await holdTurn(kv, () => Promise.reject(new Error("no")));
    await failure(done);
    expect(await durationMs(store, kv.transaction(addTo("a")))).toBeLessThanOrEqual(6);
  }));

test("nested and crossed transactions do not deadlock", () =>
  simulate(async (kv) => {
    const crossed = (own, other) => {
      let attempts = 0;
      return kv.transaction(async (t) => {
        await addTo(own)(t);
        if (++attempts <= 3) await kv.transaction(addTo(own, other));
      });
    };
    await Promise.all([crossed("a", "b"), crossed("b", "a")]);
    expect([(await kv.get("a")).json(), (await kv.get("b")).json()]).toEqual([7, 7]);
  }));

test("the turns of a transaction that awaits its own rival do not keep growing", () =>
  simulate(async (kv, store) => {
    const work = async (t) => {
      await addTo("a")(t);
      await kv.transaction(addTo("a"));
    };
    const outer = failure(kv.transaction(work, { tries: 12 }));
    expect(await durationMs(store, outer)).toBeLessThan(5000);
    expect((await outer).code).toBe("CONFLICT");
  }));

test("a rival's deletion of a missing key causes no conflict", () =>
  simulate(async (kv) => {
    let attempts = 0;
    const work = (own, other) => async (t) => {
      attempts++;
      await Promise.all([t.get(own), t.get("missing")]);
      t.delete("missing");
      t.put(other, "");
    };
    await Promise.all([kv.transaction(work("a", "c")), kv.transaction(work("b", "a"))]);
    expect(attempts).toBe(2);
  }));

test("a signal and the closing of the client end a wait, and nothing is written", () =>
  simulate(async (kv, store) => {
    const { done } = await holdTurn(kv, () => pause(store.clock, 80));
    const [abort, view] = [new AbortController(), kv.namespace("")];
    const rivals = [kv.transaction(addTo("a"), abort), view.transaction(addTo("a"))].map(failure);
    await pause(store.clock, 10);
    abort.abort();
    expect(await durationMs(store, Promise.all([view.close(), ...rivals]))).toBe(0);
    for (const error of await Promise.all(rivals)) expect(error.code).toBe("CANCELED");
    await done;
    expect((await kv.get("a")).json()).toBe(1);
  }));

test("in a Worker, every request continues only from its own timers", async () => {
  globalThis.WebSocketPair = class {};
  try {
    await simulate(async (kv, store) => {
      let running;
      const setTimer = store.clock.setTimer.bind(store.clock);
      store.clock.setTimer = (delayMs, fire) => {
        const owner = running;
        return setTimer(delayMs, () => {
          running = owner;
          fire();
        });
      };
      await times(12, async (own) => {
        running = own;
        await pause(store.clock, 0);
        await kv.transaction(addTo("a"), { tries: 2 });
        expect(running).toBe(own);
      });
    });
  } finally {
    delete globalThis.WebSocketPair;
  }
});

test("a transaction's own timeout ends its retries, and that of the client does not", () =>
  simulate(async (kv, store) => {
    const attempts = { count: 0 };
    const limited = failure(kv.transaction(alwaysLosing(kv, attempts), { timeout: "1s" }));
    expect(await durationMs(store, limited)).toBeWithin(1000, 1015);
    expect((await limited).code).toBe("CONFLICT");
    expect((await limited).message).toContain(`all ${attempts.count} attempts`);
    const hasty = new Kv(new EtcdClient(store), { timeout: "20ms" });
    const error = await failure(hasty.transaction(alwaysLosing(kv, attempts), { tries: 9 }));
    expect(error.message).toContain("all 9 attempts");
  }));

test("three attempts run and may commit after the timeout", () =>
  simulate(async (kv, store) => {
    const attempts = { count: 0 };
    const losing = slowly(store, 800, alwaysLosing(kv, attempts));
    const error = await failure(kv.transaction(losing, { timeout: 500 }));
    expect([error.code, attempts.count]).toEqual(["CONFLICT", 3]);
    await kv.transaction((t) => (attempts.count < 5 ? losing : addTo("a"))(t), { timeout: 500 });
    expect((await kv.get("a")).json()).toBe(1);
  }));

test("the timeout cuts a wait short, and the attempt still commits", () =>
  simulate(async (kv, store) => {
    await holdTurn(kv, () => new Promise(() => {}));
    const rival = kv.transaction(addTo("a"), { timeout: 20 });
    expect(await durationMs(store, rival)).toBeWithin(20, 26);
  }));

test("a transaction with a single attempt commits ahead of a slow rival", () =>
  simulate(async (kv, store) => {
    const { done } = await holdTurn(kv, () => pause(store.clock, 80));
    const single = kv.transaction(addTo("a"), { tries: 1 });
    expect(await durationMs(store, single)).toBeLessThanOrEqual(6);
    await done;
    expect((await kv.get("a")).json()).toBe(2);
  }));

test.each([1, 3])(
  "after %d attempts, a ConflictError names the key without its namespace",
  (tries) =>
    simulate(async (root) => {
      const kv = root.namespace("shop/");
      await kv.put("other", "");
      await kv.put("a", "0");
      const error = await failure(kv.transaction(alwaysLosing(kv, { count: 0 }), { tries }));
      expect(error.message).toEndWith('probably on "a"');
      const key = Buffer.from("a");
      const put = failure(root.put(key, "", { ifRevision: 1 }));
      key.write("x");
      expect((await put).message).toBe('the key "a" is not at the expected revision 1');
    }),
);

test("a transaction is not set aside behind a long queue on another key", () =>
  simulate(async (kv, store) => {
    const wide = times(3, () => kv.transaction(slowly(store, 70, addTo("a", "b"))));
    const queue = times(40, () => kv.transaction(slowly(store, 100)));
    const other = kv.transaction(slowly(store, 100, addTo("b")));
    expect(await durationMs(store, other)).toBeLessThan(500);
    await Promise.all([wide, queue]);
  }));
