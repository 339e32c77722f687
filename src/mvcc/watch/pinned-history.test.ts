import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { MIB, WatchFixture } from "../testing/watch-fixture.ts";

const FROM_HISTORY = { events: [] };
/** Encoded size of an event without and with its previous value. */
const [BARE, WHOLE] = [5, 8];
const PREVIOUS = ["a", "", { withPrevious: true }];

function start() {
  const [fixture, clock] = [new WatchFixture(), new SimClock()];
  fixture.hub.limitPins((expire) => clock.setTimer(100, expire));
  return Object.assign(fixture, { clock });
}

test.each([
  ["holds", ({ clock }) => clock.advance(99), "1@2"],
  ["times out", ({ clock }) => clock.advance(100), "compacted 2"],
  ["gives way", ({ hub }) => hub.expirePins(), "compacted 2"],
  ["is lost to a snapshot", ({ source }) => source.replacedCount++, "compacted 2"],
])(
  "if the pin %s, a watcher that was synced never gets an event without its previous value",
  (_, event, outcome) => {
    const fixture = start();
    const sinks = [fixture.watch(...PREVIOUS), fixture.watch()];
    fixture.write("a", 1, FROM_HISTORY);
    fixture.source.compact(2);
    sinks.push(
      ...[2, 1].map((startRevision) =>
        fixture.watch("a", "", { withPrevious: true, startRevision }),
      ),
    );
    event(fixture);
    fixture.run();
    expect(sinks.map(({ seen, bytes }) => [...seen, bytes])).toEqual([
      [outcome, outcome === "1@2" ? WHOLE : 0],
      ["1@2", BARE],
      ["1@2", BARE],
      ["compacted 2", 0],
    ]);
    expect([fixture.source.pinCount, fixture.clock.pendingCount]).toEqual([0, 0]);
  },
);

test.each([
  ["stays when slow watchers give way", ({ hub }) => hub.expirePins(), ["1@3", WHOLE]],
  ["can be lost to a snapshot", ({ source }) => source.replacedCount++, ["compacted 3", 0]],
])("the pin of a waiting revision %s", (_, event, expected) => {
  const fixture = start();
  const [sink, plain] = [fixture.watch(...PREVIOUS), fixture.watch()];
  fixture.stall();
  fixture.write("a");
  fixture.source.compact(3);
  event(fixture);
  fixture.run();
  expect([[...sink.seen, sink.bytes], plain.seen, fixture.source.pinCount]).toEqual([
    expected,
    ["1@3"],
    0,
  ]);
});

test("a watcher that is created after the compaction does not share the pin", () => {
  const fixture = start();
  fixture.stall();
  fixture.write("a", 1, FROM_HISTORY);
  fixture.source.compact(3);
  const sink = fixture.watch("a", "", { withPrevious: true, startRevision: 3 });
  fixture.run();
  expect(sink.bytes).toBe(BARE);
});

test.each([
  ["its pin expires", ({ hub }) => hub.expirePins(), ["compacted 2"]],
  ["it is canceled", (_, { set }) => set.cancel(0), []],
  ["its stream closes", (_, { set }) => set.close(), []],
])("a watcher gets no events if %s at any step before their delivery", (_, interrupt, expected) => {
  for (const previousBytes of [1, 2 * MIB]) {
    for (let steps = 0; ; steps++) {
      const fixture = start();
      fixture.source.previousBytes = previousBytes;
      const sink = fixture.watch("a", "z", { withPrevious: true });
      fixture.write(["a", "b"], 1, FROM_HISTORY);
      fixture.source.compact(2);
      for (let i = 0; i < steps; i++) fixture.hub.pump(0.1);
      if (sink.seen.length > 0) break;
      interrupt(fixture, sink);
      fixture.run();
      expect([sink.seen, fixture.source.pinCount, fixture.hub.statistics().slowWatchers]).toEqual([
        expected,
        0,
        0,
      ]);
    }
  }
});

test("waiting revisions that must be read from history keep their oldest pin", () => {
  const fixture = start();
  const sink = fixture.watch(...PREVIOUS);
  fixture.stall();
  fixture.write("a");
  fixture.source.compact(3);
  fixture.write("a", 1, FROM_HISTORY);
  fixture.run();
  expect([sink.seen, sink.bytes, fixture.source.pinCount]).toEqual([["2@4"], 2 * WHOLE, 0]);
});

test("a pin that gives way stops its timer, even if its watcher never reads again", () => {
  const fixture = start();
  fixture.watch().writable = false;
  fixture.write("a", 1, FROM_HISTORY);
  expect([fixture.source.pinCount, fixture.clock.pendingCount]).toEqual([1, 1]);
  fixture.hub.expirePins();
  expect([fixture.source.pinCount, fixture.clock.pendingCount]).toEqual([0, 0]);
});
