import { expect, test } from "bun:test";
import {
  type Event,
  GrpcCode,
  type WatchCreateRequest,
  type WatchResponse,
} from "../../../api/index.ts";
import { runSteps } from "../../../base/budget.ts";
import { utf8 } from "../../../base/bytes.ts";
import type { WatchClient, WatchListener } from "../../../client/index.ts";
import { SeededRandom } from "../../../io/testing/seeded-random.ts";
import { testSeed } from "../../../io/testing/test-seed.ts";
import type { WatchReceiver } from "./broadcast.ts";
import { ProxyCounters } from "./counters.ts";
import { WatchHub } from "./watch-hub.ts";

const background = { run: (steps, done) => done(runSteps(steps)) };

/** A cluster with one key, which changes once in each revision. Each watch gets its events late and in parts. */
class Cluster {
  revision = 1;
  readonly #watches = new Map<WatchListener, { next: number; isCreated: boolean }>();

  watch(request: { start_revision?: number }, listener: WatchListener) {
    const next = request.start_revision || this.revision + 1;
    this.#watches.set(listener, { next, isCreated: false });
    return { cancel: () => void this.#watches.delete(listener), pause() {}, resume() {} };
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  /** Sends up to `count` events to each watch, or a notice of progress where none is left. */
  send(count: () => number): void {
    for (const [listener, watch] of [...this.#watches]) {
      const created = !watch.isCreated;
      watch.isCreated = true;
      const events: Event[] = [];
      const end = created ? 0 : Math.min(this.revision + 1, watch.next + count());
      for (; watch.next < end; watch.next++) {
        events.push({ kv: { mod_revision: watch.next } } as Event);
      }
      const header = { revision: created ? watch.next - 1 : this.revision };
      if (!created && events.length === 0 && watch.next <= this.revision) continue;
      listener.onResponse({ header, created, canceled: false, events } as WatchResponse);
    }
  }
}

test(`watches that are joined lose no event and get none twice (CAIRN_SEED=${testSeed})`, () => {
  const random = new SeededRandom(testSeed);
  for (let round = 0; round < 200; round++) {
    const cluster = new Cluster();
    const hub = new WatchHub(
      cluster as Partial<WatchClient> as WatchClient,
      new ProxyCounters(),
      background,
    );
    const seen = new Map<WatchReceiver, { readonly from: number; readonly revisions: number[] }>();
    for (let step = 0; step < 40; step++) {
      if (random.chance(0.7)) cluster.revision++;
      if (random.chance(0.2)) {
        const start_revision = random.chance(0.5) ? 0 : 1 + random.below(cluster.revision + 3);
        const revisions: number[] = [];
        const receiver: WatchReceiver = {
          onResponse: ({ events }) => revisions.push(...events.map(({ kv }) => kv!.mod_revision)),
          onEnd: () => revisions.push(Number.NaN),
        };
        seen.set(receiver, { from: start_revision || cluster.revision + 1, revisions });
        hub.add({ key: utf8("a"), start_revision } as WatchCreateRequest, receiver);
      }
      cluster.send(() => random.below(4));
    }
    while (cluster.revision < 50) cluster.revision++;
    for (let i = 0; i < 60; i++) cluster.send(() => 5);
    for (const { from, revisions } of seen.values()) {
      expect(revisions).toEqual(Array.from({ length: 51 - from }, (_, i) => from + i));
    }
    expect(cluster.watchCount).toBeLessThanOrEqual(1);
  }
});

/** Returns a hub whose watches at the cluster are answered by the test, and a way to add a client. */
function scriptedHub() {
  const upstream = [];
  const watch = (request, listener) => {
    upstream.push({ ...listener, start: request.start_revision });
    return { cancel() {}, pause() {}, resume() {} };
  };
  const hub = new WatchHub({ watch } as never, new ProxyCounters(), background);
  const add = (start_revision) => {
    const seen = [];
    const onResponse = ({ canceled, events }) => seen.push(canceled ? "canceled" : events.length);
    hub.add(
      { key: utf8("a"), start_revision },
      { onResponse, onEnd: (error) => seen.push(error.code) },
    );
    upstream.at(-1).onResponse({ header: { revision: 19 }, created: true, events: [] });
    return seen;
  };
  return { upstream, add };
}

test("a compaction cancels only the watches that need what it has removed", () => {
  const { upstream, add } = scriptedHub();
  const [old, lagging, exact, young] = [5, 9, 10, 0].map(add);
  upstream[0].onResponse({ canceled: true, compact_revision: 10, events: [] });
  const again = upstream.slice(4);
  expect(again.map(({ start }) => start)).toEqual([10, 20]);
  for (const watch of again) watch.onResponse({ events: [{ kv: { mod_revision: 20 } }] });
  expect([old, lagging, exact, young]).toEqual([
    [0, "canceled"],
    [0, "canceled"],
    [0, 1],
    [0, 1],
  ]);
});

test("all clients of a watch have to reconnect if it continues on another cluster", () => {
  const { upstream, add } = scriptedHub();
  const clients = [0, 0].map(add);
  upstream[0].onNewCluster();
  expect(clients).toEqual(clients.map(() => [0, GrpcCode.Unavailable]));
});
