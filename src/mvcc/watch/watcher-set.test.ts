import { expect, mock, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { MIB, WatchFixture } from "../testing/watch-fixture.ts";
import { PLAIN_WATCH } from "../testing/watch-model.ts";
import { watchedRange } from "./watched-range.ts";

const REQUEST = { ...PLAIN_WATCH, key: utf8("b") };

test("a request is checked in etcd's order, and automatic IDs are never used twice", () => {
  const { set, watcher } = new WatchFixture().watch("a", "", { id: 1 });
  const invalid = { ...REQUEST, id: 1, rangeEnd: utf8("b") };
  const requests = [{ ...invalid, startRevision: -1 }, invalid, { ...REQUEST, id: 1 }];
  expect(requests.map((request) => set.create(request))).toEqual([
    "negative-revision",
    "empty-range",
    "duplicate-id",
  ]);
  for (const [id, end] of [
    [0, ""],
    [2, "\0"],
    [3, "c"],
  ]) {
    expect(watchedRange(set.create({ ...REQUEST, rangeEnd: utf8(end) }))).toEqual({
      key: REQUEST.key,
      rangeEnd: utf8(end),
    });
    expect([set.cancel(id), set.cancel(id)]).toEqual([true, false]);
  }
  expect(watcher.quiet).toBe(true);
});

test.each([
  [16, 0],
  [17, 17],
])("closing a stream with %i watchers leaves %i for the background", (count, watchers) => {
  const fixture = new WatchFixture();
  const { set, watcher } = fixture.watch();
  for (let i = 1; i < count; i++) set.create(REQUEST);
  set.close();
  set.close();
  expect([set.cancel(0), fixture.hub.statistics()]).toMatchObject([
    false,
    { streams: 0, watchers },
  ]);
  fixture.run();
  expect([fixture.hub.wantsEvents(), watcher.state]).toEqual([false, "closed"]);
});

test("progress is reported only for synced watchers that have started, and never below a sent event", () => {
  const fixture = new WatchFixture();
  fixture.write("a");
  const sinks = [0, 2, 3].map((startRevision) => fixture.watch("0", "", { startRevision }));
  const progress = () =>
    sinks.map(({ set, watcher }) => {
      expect(set.watcherProgressRevision(watcher)).toBe(set.progressRevision());
      return set.progressRevision();
    });
  expect(progress()).toEqual([2, null, null]);
  fixture.stall();
  expect(progress()).toEqual([null, null, null]);
  fixture.run();
  expect(progress()).toEqual([3, 3, 3]);
  sinks[0].set.cancel(0);
  expect(sinks[0].set.progressRevision()).toBeNull();
  fixture.source.add("a");
  expect(fixture.watch().watcher.nextRevision).toBe(5);
});

test.each([
  [3, []],
  [4, [[4]]],
])(
  "a snapshot after revision 2 that is compacted at %i reports the gaps %j",
  (compactRevision, gaps) => {
    const [fixture, onGap] = [new WatchFixture(), mock()];
    fixture.hub.onGap(onGap);
    fixture.write("a");
    for (const key of "ab") fixture.source.add(key);
    fixture.source.compact(compactRevision);
    fixture.hub.onStoreReplaced();
    expect([onGap.mock.calls, fixture.hub.compactRevision, fixture.hub.revision]).toEqual([
      gaps,
      compactRevision,
      4,
    ]);
  },
);

test("the watchers below a revision are canceled once, whether or not they are synced", () => {
  const fixture = new WatchFixture();
  fixture.write("a");
  const sinks = [2, 3, 4].map((startRevision) => fixture.watch("a", "", { startRevision }));
  for (const { set } of [...sinks, ...sinks]) set.cancelBelow(4);
  expect(sinks.map(({ seen }) => seen)).toEqual([["compacted 4"], ["compacted 4"], []]);
  expect(sinks[0].watcher.state).toBe("compacted");
  sinks[0].set.cancel(0);
  expect(fixture.hub.statistics().slowWatchers).toBe(0);
});

test("a response for which there is no memory is sent later", () => {
  const fixture = new WatchFixture();
  const sink = fixture.watch();
  sink.admits = mock(() => (sink.writable = sink.admits.mock.calls.length > 2));
  fixture.write("a");
  for (const seen of [[], ["1@2"]]) {
    sink.drain();
    fixture.run();
    expect(sink.seen).toEqual(seen);
  }
  expect(sink.admits.mock.calls.flat()).toEqual([5, 5, 5]);
});

test.each([0, 2])(
  "a watcher from revision %i gets no empty response, and may be canceled during a delivery",
  (startRevision) => {
    const fixture = new WatchFixture();
    fixture.write("a");
    const [filtered, canceled] = [true, false].map((dropPuts) =>
      fixture.watch("a", "", { startRevision, dropPuts, withPrevious: true }),
    );
    canceled.deliver = () => canceled.set.cancel(0);
    fixture.write("a");
    fixture.run();
    filtered.writable = false;
    fixture.write("a");
    expect([filtered.seen, filtered.watcher.state, canceled.watcher.state]).toEqual([
      [],
      "synced",
      "closed",
    ]);
  },
);

test("a large revision is offered again if it was not sent, but not to a canceled watcher", () => {
  const fixture = new WatchFixture();
  fixture.write(["a", "b"], 4 * MIB);
  const { set, watcher, deliverLarge } = Object.assign(
    fixture.watch("a", "", { startRevision: 2 }),
    { deliverLarge: mock() },
  );
  for (const cancels of [false, true]) {
    fixture.run();
    if (cancels) set.cancel(0);
    set.finishLarge(watcher, null);
  }
  fixture.run();
  expect(deliverLarge.mock.calls.map((call) => call[2])).toEqual([2, 2]);
  expect(fixture.hub.statistics()).toMatchObject({ slowWatchers: 0, eventsTotal: 0 });
});

test("a revision that is written at any step of a catch-up arrives without a further write", () => {
  for (let steps = 0; steps < 12; steps++) {
    const fixture = new WatchFixture();
    fixture.write("a");
    const sink = fixture.watch("a", "", { startRevision: 2 });
    for (let i = 0; i < steps; i++) fixture.hub.pump(0.1);
    fixture.write("a");
    fixture.run();
    expect([sink.bytes, sink.set.progressRevision()]).toEqual([10, 3]);
  }
});

test("a watcher that has got the latest revision is not canceled by a compaction after it", () => {
  const fixture = new WatchFixture();
  const { set, seen } = fixture.watch();
  fixture.write("a");
  set.cancelBelow(3);
  expect(seen).toEqual(["1@2"]);
});

test("removing the watchers of a closed stream takes whole steps until it is done", () => {
  const fixture = new WatchFixture();
  const { set } = fixture.watch();
  for (let i = 1; i < 25; i++) set.create(REQUEST);
  set.close();
  expect([1, 2, 3].map(() => [fixture.hub.pump(9.5), fixture.hub.statistics().watchers])).toEqual([
    [true, 15],
    [true, 5],
    [false, 0],
  ]);
});

test("catching up asks for work once, and gets the whole step if nothing else is to do", () => {
  const [fixture, onWork] = [new WatchFixture(), mock()];
  for (let i = 0; i < 30; i++) fixture.write("a");
  fixture.hub.onWork(onWork);
  for (let i = 0; i < 2; i++) fixture.watch("a", "", { startRevision: 2 });
  fixture.hub.pump(20);
  expect([onWork.mock.calls.length, fixture.source.changesRead]).toEqual([1, 20]);
});
