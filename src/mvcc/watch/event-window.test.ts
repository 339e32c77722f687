import { expect, test } from "bun:test";
import { encoded, encodeWatchResponse } from "../../api/index.ts";
import { concatBytes } from "../../base/bytes.ts";
import { runPaced, stepsOf } from "../../io/testing/with-budget.ts";
import { MIB, WatchFixture } from "../testing/watch-fixture.ts";
import { EventWindow } from "./event-window.ts";

function start() {
  const fixture = new WatchFixture();
  const events = ["ca", "bac"].flatMap((keys) => fixture.source.add([...keys]).events);
  for (const [at, event] of events.entries())
    Object.assign(event, { type: at % 2, created: at === 0, kv: new Uint8Array(120 + 2 * at) });
  return { fixture, events, window: new EventWindow(fixture.source, events) };
}

test("every range, start and filter selects its own events, and each previous value is read once", () => {
  const { fixture, events, window } = start();
  const selections = [];
  for (const range of ["ab", "ac", "ad", "bc", "bd", "cd"]) {
    for (const options of [{}, { dropPuts: true }, { dropDeletes: true }, { withPrevious: true }]) {
      const { watcher } = fixture.watch(...range, options);
      for (const [first, { revision, sub }] of events.entries()) {
        const select = () => window.select(watcher, revision, sub, watcher.withPrevious);
        const wanted = events
          .slice(first)
          .filter(
            ({ key, type }) =>
              key[0] >= range.charCodeAt(0) &&
              key[0] < range.charCodeAt(1) &&
              !(type ? options.dropDeletes : options.dropPuts),
          )
          .map(({ type, kv, created }) => ({
            type,
            kv,
            prev_kv: options.withPrevious && !created ? Uint8Array.of(0) : undefined,
          }));
        runPaced(
          stepsOf(() => select().encode()),
          2,
          0,
        );
        expect(concatBytes(select().fields)).toEqual(
          encoded(encodeWatchResponse, { events: wanted }),
        );
        selections.push([select, select()]);
      }
    }
  }
  expect([
    selections.every(([select, first]) => select() === first),
    fixture.source.previousRead,
  ]).toEqual([true, 4]);
  expect(window.select(fixture.watch("x").watcher, 2, 0, false)).toBeNull();
});

test.each([
  [0, true],
  [1, false],
])("a window with 12 MiB and %i bytes of encodings keeps them: %p", (extraBytes, keeps) => {
  const { fixture, window } = start();
  const select = (key) => window.select(fixture.watch(key, "").watcher, 2, 0, false);
  const [first, second] = [select("a"), select("b")];
  second.encode();
  second.noteShared(12 * MIB - (2 * 512 + 3 * 16 + second.byteCount) + extraBytes);
  expect([select("b") === second, select("a") === first]).toEqual([true, keeps]);
});

test.each([
  [10, 2],
  [9, 1],
])(
  "a part of at most %i bytes has %i events of five bytes, however often it is encoded",
  (bytesMax, count) => {
    const fixture = new WatchFixture();
    const window = new EventWindow(fixture.source, fixture.source.add([..."abc"]).events, bytesMax);
    const selection = window.select(fixture.watch().watcher, 2, 0, false);
    for (let i = 0; i < 2; i++) runPaced(stepsOf(() => selection.encode()));
    expect([selection.eventCount, selection.rest.sub]).toEqual([count, count]);
  },
);

test("a creation is encoded once for watchers with and without previous values", () => {
  const { window } = start();
  expect(window.field(0, true)).toBe(window.field(0, false));
});
