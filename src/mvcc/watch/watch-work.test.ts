/** Work that one client could make grow with what it opened. Counted, not timed. */
import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { MemoryChangeSource } from "../testing/change-source-model.ts";
import { ModelStream, type ModelWatcher, PLAIN_WATCH } from "../testing/watch-model.ts";
import { WatchHub } from "./watch-hub.ts";
import type { WatcherRequest, WatchSink } from "./watcher.ts";

const key = utf8("a");
const value = utf8("value");
const everyPut: WatcherRequest = { ...PLAIN_WATCH, key };

function open(): { source: MemoryChangeSource; hub: WatchHub; stream: ModelStream } {
  const source = new MemoryChangeSource();
  const hub = new WatchHub(source);
  return { source, hub, stream: new ModelStream(hub, source) };
}

test("a question about progress does not look at all watchers of its stream", () => {
  const { source, hub, stream } = open();
  for (let i = 0; i < 100; i++) stream.create({ key, startRevision: i % 2 === 0 ? 0 : 2 });
  hub.notify(source.commit([{ key, value }])!);
  const { watchers } = stream.stream;
  let walks = 0;
  watchers.values = () => {
    walks++;
    return Map.prototype.values.call(watchers);
  };
  for (let i = 0; i < 10; i++) expect(stream.progress()).toBe(2);
  const late = stream.create({ key, startRevision: 4 }) as ModelWatcher;
  expect(stream.progress()).toBeNull();
  hub.notify(source.commit([{ key, value }])!);
  expect(stream.progress()).toBeNull();
  stream.cancel(late.watcher.id);
  expect(stream.progress()).toBe(3);
  expect(walks).toBe(0);
});

test("a transaction of thousands of keys is told in steps", () => {
  const { source, hub } = open();
  let told = 0;
  const deliver: WatchSink["deliver"] = (_watcher, events) => {
    told += events.fields().length;
  };
  const set = hub.openSet({ writable: true, deliver, compacted: () => {} });
  set.create({ ...everyPut, rangeEnd: utf8("b"), withPrevious: true });
  const changes = Array.from({ length: 10_000 }, (_, i) => ({ key: utf8(`a${i}`), value }));
  hub.notify(source.commit(changes)!);
  expect(told).toBe(0);
  let pumps = 0;
  while (hub.pump(1000)) pumps++;
  expect(told).toBe(10_000);
  expect(pumps).toBeGreaterThan(50);
  hub.notify(source.commit([{ key: utf8("a"), value }])!);
  expect(told).toBe(10_001);
});

test("watchers that a slice of history passes over are paid for as well", () => {
  const { source, hub, stream } = open();
  for (let i = 0; i < 1500; i++) hub.notify(source.commit([{ key, value }])!);
  const late = stream.create({ key, startRevision: 2 }) as ModelWatcher;
  for (let i = 0; i < 500; i++) stream.create({ key, startRevision: 1400 });
  // A thousand events, and five hundred watchers to look at for each.
  let pumps = 0;
  while (late.seen.length === 0 && hub.pump(1000)) pumps++;
  expect(pumps).toBeGreaterThan(100);
});

test("a put is told to a thousand watchers in its own turn, and to the others in later ones", () => {
  const { source, hub, stream } = open();
  let workCalls = 0;
  hub.onWork(() => workCalls++);
  for (let i = 0; i < 2500; i++) stream.create({ key });
  hub.notify(source.commit([{ key, value }])!);
  expect(stream.responses).toBe(1000);
  expect(workCalls).toBe(1);
  // Some have the event, so the stream cannot be said to stand before it, nor behind it.
  expect(stream.progress()).toBeNull();
  hub.notify(source.commit([{ key, value }])!);
  expect(stream.responses).toBe(1000);
  let pumps = 0;
  for (let before = stream.responses; hub.pump(1000); before = stream.responses) {
    expect(stream.responses - before).toBeLessThanOrEqual(1000);
    expect(++pumps).toBeLessThan(100);
  }
  expect(stream.responses).toBe(5000);
  expect(stream.progress()).toBe(3);
  stream.check();
});

test("transactions do not pile up behind watchers that are many", () => {
  const { source, hub } = open();
  let responses = 0;
  const set = hub.openSet({ writable: true, deliver: () => responses++, compacted: () => {} });
  for (let i = 0; i < 1100; i++) set.create(everyPut);
  const large = new Uint8Array(1 << 20);
  for (let i = 0; i < 40; i++) hub.notify(source.commit([{ key, value: large }])!);
  // The first one was told in part; of the others 16 MiB wait at most.
  expect(hub.storeRevision - hub.revision).toBeLessThanOrEqual(17);
  while (hub.pump(1000));
  expect(responses).toBe(44_000);
});
