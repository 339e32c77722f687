import { addTo, transfer } from "../../../src/client/testing/simulated-store.ts";
import { times } from "./run.ts";

const below = (limit: number) => Math.floor(Math.random() * limit);
const pad = (number: number) => String(number).padStart(7, "0");
const numberAt = async (t, key: string) => (await t.get(key))?.json() ?? 0;

const counter = () => addTo("a");
/** Each job goes to the end again, so the queue never empties. */
const rotate = async (t) => {
  for await (const job of t.list("queue/", { limit: 1 })) {
    t.delete(job.key);
    t.put(`queue/${pad(job.json() + 20)}`, { json: job.json() + 20 });
  }
};
const append = async (t) => {
  let next = 0;
  for await (const entry of t.list("log/", { reverse: true, limit: 1 })) next = entry.json() + 1;
  t.put(`log/${pad(next)}`, { json: next });
};
const queue = (run) => run.fill(20, (at) => `queue/${pad(at)}`);
/** The example of the client guide. */
function booking() {
  const key = `room/${pad(below(1e6))}`;
  return async (t) => {
    for await (const _ of t.list("room/", { end: key, reverse: true, limit: 1 }));
    t.put(key, "1");
  };
}
const bookings = (existing: number) => async (run) => {
  await run.fill(existing, (at) => `room/${pad(Math.floor((at * 1e6) / existing))}`);
  await run.loops(32, booking, { ms: 6000 });
};
const sell = (stock: number) => () => async (t) => {
  const sold = await numberAt(t, "sold");
  if (sold < stock) t.put("sold", { json: sold + 1 });
};
const slowBesideLoop = (isSlowCounted: boolean) => (run) =>
  Promise.all([
    run.loops(1, counter, { ms: 4000, isCounted: !isSlowCounted }),
    run.loops(1, () => run.slowly(30, counter()), {
      ms: 4000,
      gapMs: 500,
      isCounted: isSlowCounted,
    }),
  ]);
/** Attempts of one second that always lose to another client, beside a loop with pauses. */
const hopeless = (count: number, ms: number) => (run) => {
  const other = run.connect();
  const work = async (t) => {
    await t.get("a");
    await other.transaction(addTo("a"));
    await run.sleep(1000);
    t.put("report", "");
  };
  times(count, (at) => run.sleep(at * 130).then(() => run.call(run.kv, work, false)));
  return run.loops(1, counter, { ms, gapMs: 50 });
};

/** Each row has a name, the round trips in milliseconds, and a function of the run. */
const WITH_DEFAULT_TRIES = [
  ...[4, 16, 64].map((n) => [`counter, ${n} workers`, [1, 40], (run) => run.loops(n, counter)]),
  ["counter, 8 workers", [10], (run) => run.loops(8, counter)],
  ...[2, 3, 6].map((n) => [`counter, ${n} workers`, [40], (run) => run.loops(n, counter)]),
  ["queue head, 4", [40], (run) => queue(run).then(() => run.loops(4, () => rotate))],
  ["append to a log, 8", [40], (run) => run.loops(8, () => append, { ms: 10_000 })],
  ["queue head, 16", [1, 40], (run) => queue(run).then(() => run.loops(16, () => rotate))],
  [
    "transfers among 20, 16",
    [1, 40],
    (run) => run.loops(16, transfer, { ms: 200 * (run.store.readMs + 2) }),
  ],
  ["8 counters, 32", [1], (run) => run.loops(32, (at) => addTo(`k${at % 8}`), { ms: 1000 })],
  ["create if missing, 200", [40], (run) => run.burst(200, sell(1))],
  ["200 buyers of 20", [40], (run) => run.burst(200, sell(20))],
  [
    "raise a maximum, 32",
    [40],
    (run) =>
      run.loops(
        32,
        () => async (t) => {
          const [most, now] = [
            await numberAt(t, "most"),
            Math.floor(run.clock.monotonicMs() / 500),
          ];
          if (now > most) t.put("most", { json: now });
        },
        { ms: 3000 },
      ),
  ],
  ["bookings, empty, 32", [40], bookings(0)],
  ["bookings, 300 exist, 32", [40], bookings(300)],
  [
    "100 ms before reading, 16",
    [1],
    (run) =>
      run.loops(16, () => (t) => run.sleep(50 + below(100)).then(() => counter()(t)), { ms: 5000 }),
  ],
  [
    "functions of 0-100 ms, 8",
    [1],
    (run) => run.loops(8, () => run.slowly(below(100), counter()), { ms: 10_000 }),
  ],
  ["slow beside loop: the slow", [1], slowBesideLoop(true)],
  ["slow beside loop: the loop", [1], slowBesideLoop(false)],
  [
    "slow at queue head: the slow",
    [1],
    (run) =>
      queue(run).then(() =>
        Promise.all([
          run.loops(1, () => rotate, { isCounted: false }),
          run.loops(1, () => run.slowly(30, rotate), { gapMs: 300 }),
        ]),
      ),
  ],
  [
    "slow at a log's end: the slow",
    [1],
    (run) =>
      Promise.all([
        run.loops(1, () => append, { isCounted: false }),
        run.loops(1, () => run.slowly(30, append), { gapMs: 300 }),
      ]),
  ],
  ["beside a hopeless one, 10 s", [1], hopeless(1, 10_000)],
  ["beside a hopeless one, 100 s", [1], hopeless(1, 100_000)],
  ["beside 8 hopeless ones, 100 s", [1], hopeless(8, 100_000)],
  [
    "two clients, 8 each",
    [1, 40],
    (run) => Promise.all([run.kv, run.connect()].map((kv) => run.loops(8, counter, { kv }))),
  ],
  [
    "a second client's worker beside 16",
    [1, 40],
    (run) =>
      Promise.all([
        run.loops(16, counter, { isCounted: false }),
        run.loops(1, counter, { kv: run.connect() }),
      ]),
  ],
  [
    "the same, with a function of 20 ms",
    [40],
    (run) =>
      Promise.all([
        run.loops(16, counter, { isCounted: false }),
        run.loops(1, () => run.slowly(20, counter()), { kv: run.connect() }),
      ]),
  ],
  [
    "readers of a hot key, 16",
    [1, 40],
    (run) =>
      Promise.all([
        run.loops(2, counter, { isCounted: false, gapMs: 4 * run.store.writeMs }),
        run.loops(16, (at) => async (t) => t.put(`own/${at}`, { json: await numberAt(t, "a") })),
      ]),
  ],
  [
    "blind writer beside 16",
    [40],
    (run) =>
      Promise.all([
        run.loops(16, counter, { isCounted: false }),
        run.loops(1, () => async (t) => t.put("a", "0"), { gapMs: 200 }),
      ]),
  ],
  [
    "one in 20 changes a setting, 32",
    [40],
    (run) =>
      run.loops(
        32,
        (at) =>
          below(20) ? async (t) => t.put(`own/${at}`, { json: await numberAt(t, "a") }) : counter(),
        { ms: 6000 },
      ),
  ],
  ["burst of 2,000 on 200 keys", [1], (run) => run.burst(2000, (at) => addTo(`k${at % 200}`))],
  ["burst of 200", [1, 40], (run) => run.burst(200, counter)],
  ["burst of 5,000", [1], (run) => run.burst(5000, counter)],
];

const FEW_TRIES_ROWS = /^(?:counter, 16|queue head, 16|two clients|slow beside|beside 8 hopeless)/;

export const WORKLOADS = [
  ...WITH_DEFAULT_TRIES,
  ...[3, 5, 10].flatMap((tries) =>
    WITH_DEFAULT_TRIES.filter(([name]) => FEW_TRIES_ROWS.test(name)).map(
      ([name, roundTripsMs, body]) => [
        `${name}, ${tries} tries`,
        roundTripsMs,
        (run) => body(Object.assign(run, { tries })),
      ],
    ),
  ),
];
