import { describe, expect, test } from "bun:test";
import { errPermissionDenied, GrpcCode } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import type { WatchStep } from "./testing/watch-case.ts";
import { renderWatchResponse, WATCH_CASES } from "./testing/watch-cases.ts";
import { FakeWatchCall, WatchFixture } from "./testing/watch-fixture.ts";
import { CANCELED_AT_ONCE_MAX } from "./watch-limits.ts";

const put = (key: string, value: string) => ({ key: utf8(key), value: utf8(value) });
const seen = (call: FakeWatchCall) => call.take().map(renderWatchResponse);

function perform(fixture: WatchFixture, call: FakeWatchCall, step: WatchStep): void {
  if ("put" in step) fixture.commit([put(step.put[0], step.put[1])]);
  else if ("fill" in step) fixture.commit([put(step.fill[0], "x".repeat(step.fill[1]))]);
  else if ("txn" in step) {
    fixture.commit(
      step.txn.map(([key, value]) =>
        value === undefined ? { key: utf8(key) } : { key: utf8(key), value: utf8(value) },
      ),
    );
  } else if ("delete" in step) fixture.commit([{ key: utf8(step.delete) }]);
  else if ("compact" in step) fixture.source.compact(step.compact);
  else if ("create" in step) call.request({ create_request: step.create });
  else if ("cancel" in step) call.request({ cancel_request: { watch_id: step.cancel } });
  else call.request({ progress_request: {} });
  fixture.settle();
}

describe("MemberWatches answers like etcd 3.5.30", () => {
  for (const { name, steps } of WATCH_CASES) {
    test(name, () => {
      const fixture = new WatchFixture();
      const call = fixture.open();
      for (const step of steps) {
        perform(fixture, call, step);
        // The order of different watchers is undefined, as in etcd.
        expect(seen(call).sort()).toEqual([...step.sees].sort());
      }
    });
  }
});

const a = utf8("a");
const filler = (bytes: number) => "x".repeat(bytes);

describe("MemberWatches and slow consumers", () => {
  test("a full call parks its watchers and pauses its requests until it drains", () => {
    const fixture = new WatchFixture();
    const call = fixture.open(1000);
    call.request({ create_request: { key: a } });
    call.reading = false;
    fixture.commit([put("a", filler(2000))]);
    expect(call.paused).toBeTrue();
    for (let i = 0; i < 5; i++) fixture.commit([put("a", String(i))]);
    call.request({ progress_request: {} });
    fixture.settle();
    expect(call.take().length).toBe(2);
    expect(fixture.server.statistics()).toMatchObject({ slowWatchers: 1, pendingEvents: 1 });
    call.reading = true;
    call.drainAll();
    fixture.settle();
    expect(call.paused).toBeFalse();
    // The waiting progress request is handled while history is still being read, so it gets no
    // answer, as in etcd.
    const responses = call.take();
    expect(responses.length).toBe(1);
    expect(responses[0]!.events.map((event) => event.kv!.mod_revision)).toEqual([3, 4, 5, 6, 7]);
    expect(fixture.server.statistics()).toMatchObject({ slowWatchers: 0, pendingEvents: 0 });
  });

  test("what waits in one stream is bounded, also where the call itself never complains", () => {
    const fixture = new WatchFixture({ limits: { streamQueueBytesMax: 10_000 } });
    const call = fixture.open();
    call.request({ create_request: { key: a } });
    call.reading = false;
    for (let i = 0; i < 100; i++) fixture.commit([put("a", filler(1000))]);
    expect(call.queuedBytes).toBeLessThan(10_000 + 1100);
    fixture.clock.advance(50);
    expect(call.queuedBytes).toBeLessThan(10_000 + 1100);
    call.queuedBytes = 0;
    call.reading = true;
    fixture.clock.advance(10);
    fixture.settle();
    const revisions = call.take().flatMap(({ events }) => events.map((e) => e.kv!.mod_revision));
    expect(revisions).toEqual(Array.from({ length: 100 }, (_, index) => index + 2));
  });

  test("the pieces of a fragmented response wait for room, and nothing comes between them", () => {
    const fixture = new WatchFixture({ limits: { fragmentBytesMax: 1500 } });
    const call = fixture.open(1000);
    call.request({ create_request: { key: a, range_end: utf8("b"), fragment: true } });
    call.take();
    call.reading = false;
    fixture.commit(["a1", "a2", "a3"].map((key) => put(key, filler(1000))));
    fixture.commit([put("a4", "1")]);
    fixture.settle();
    const pieces = () => call.take().map(({ fragment, events }) => [fragment, events.length]);
    expect(pieces()).toEqual([[true, 1]]);
    // A request that had already been sent when the stream was paused.
    call.paused = false;
    call.request({ cancel_request: { watch_id: 0 } });
    call.drainAll();
    expect(pieces()).toEqual([[true, 1]]);
    call.drainAll();
    expect(pieces()).toEqual([[false, 1]]);
    call.reading = true;
    call.drainAll();
    expect(seen(call)).toEqual(["#0 @3 canceled"]);
    expect(call.paused).toBeFalse();
  });

  test("a call that ended before it was served leaves nothing behind", () => {
    const fixture = new WatchFixture();
    const call = new FakeWatchCall();
    call.onAbort = (listener) => listener();
    fixture.server.watch(call, call);
    expect(fixture.server.statistics().streams).toBe(0);
    expect(call.error).toMatchObject({ code: 1 });
  });

  test("a call that asked to stop is not written to before it says so, whatever the timer thinks", () => {
    const fixture = new WatchFixture({ limits: { streamQueueBytesMax: 100 } });
    const call = fixture.open(300);
    call.request({ create_request: { key: a } });
    call.reading = false;
    fixture.commit([put("a", filler(250))]);
    // Only our own limit is exceeded. Now the answer to a request that had already been sent fills
    // the call itself.
    call.paused = false;
    call.request({ create_request: { key: a } });
    call.request({ create_request: { key: a } });
    call.take();
    fixture.commit([put("a", "2")]);
    call.queuedBytes = 50;
    fixture.clock.advance(100);
    fixture.settle();
    expect(call.take()).toEqual([]);
    call.reading = true;
    call.drainAll();
    fixture.settle();
    expect(call.take().length).toBe(3);
  });

  test("one slow call costs the others nothing", () => {
    const fixture = new WatchFixture();
    const slow = fixture.open(100);
    const fast = fixture.open();
    for (const call of [slow, fast]) call.request({ create_request: { key: a } });
    slow.reading = false;
    for (let i = 0; i < 50; i++) fixture.commit([put("a", filler(100))]);
    fixture.settle();
    expect(fast.take().length).toBe(51);
    expect(slow.messages.length).toBe(2);
  });

  test("calls with the same watch id are handed the same bytes", () => {
    const fixture = new WatchFixture();
    const calls = Array.from({ length: 20 }, () => fixture.open());
    for (const call of calls) call.request({ create_request: { key: a, prev_kv: true } });
    fixture.commit([put("a", "1")]);
    expect(new Set(calls.map((call) => call.messages.at(-1))).size).toBe(1);
  });
});

describe("MemberWatches and the end of calls", () => {
  test("a client that goes away leaves nothing behind", () => {
    const fixture = new WatchFixture();
    const call = fixture.open();
    call.request({ create_request: { key: a, progress_notify: true } });
    call.request({ create_request: { key: a, start_revision: 1 } });
    call.hangUp();
    expect(call.error).toMatchObject({ code: 1, message: "etcdserver: watch canceled" });
    expect(fixture.server.statistics()).toMatchObject({ streams: 0, watchers: 0, slowWatchers: 0 });
    expect(fixture.clock.pendingCount).toBe(0);
    fixture.commit([put("a", "1")]);
    fixture.settle();
    call.request({ create_request: { key: a } });
    expect(call.take().length).toBe(2);
  });

  test("stop ends every call with a status that makes clients resume", () => {
    const fixture = new WatchFixture();
    const call = fixture.open();
    fixture.server.stop();
    expect(call.error).toMatchObject({ code: 14, message: "etcdserver: server stopped" });
    expect(fixture.open().error).toMatchObject({ code: 14 });
    expect(fixture.server.statistics().streams).toBe(0);
  });
});

describe("MemberWatches and progress by the clock", () => {
  const limits = { progressNotifyIntervalMs: 1000 };
  // Interval with its jitter, which is 12345 % 100.
  const tickMs = 1045;

  test("quiet watchers that asked for it hear how far they are, others and busy ones do not", () => {
    const fixture = new WatchFixture({ limits });
    const call = fixture.open();
    call.request({ create_request: { key: a, progress_notify: true } });
    call.request({ create_request: { key: utf8("b"), progress_notify: true } });
    call.request({ create_request: { key: a } });
    call.take();
    fixture.commit([put("a", "1")]);
    call.take();
    fixture.advance(tickMs - 1);
    expect(seen(call)).toEqual([]);
    fixture.advance(1);
    expect(seen(call)).toEqual(["#1 @2"]);
    fixture.advance(tickMs);
    expect(seen(call)).toEqual(["#0 @2", "#1 @2"]);
    call.request({ cancel_request: { watch_id: 0 } });
    call.request({ cancel_request: { watch_id: 1 } });
    fixture.advance(tickMs);
    expect(fixture.clock.pendingCount).toBe(0);
  });

  test("nothing is told before the start revision or while events wait", () => {
    const fixture = new WatchFixture({ limits });
    const call = fixture.open(100);
    call.request({ create_request: { key: a, progress_notify: true, start_revision: 3 } });
    fixture.advance(tickMs);
    expect(seen(call)).toEqual(["#0 @1 created"]);
    call.request({ create_request: { key: utf8("b"), progress_notify: true } });
    call.reading = false;
    fixture.commit([put("a", "2")]);
    fixture.commit([put("a", filler(200))]);
    fixture.commit([put("a", "4")]);
    call.take();
    fixture.advance(3 * tickMs);
    expect(seen(call)).toEqual([]);
    call.reading = true;
    call.drainAll();
    fixture.settle();
    expect(seen(call)).toEqual(["#0 @4 | PUT a=4(2/4/3)"]);
    fixture.advance(tickMs);
    expect(seen(call)).toEqual(["#1 @4"]);
    fixture.advance(tickMs);
    expect(seen(call)).toEqual(["#0 @4", "#1 @4"]);
  });

  test("intervals below etcd's minimum are raised to it", () => {
    const fixture = new WatchFixture({ limits: { progressNotifyIntervalMs: 1 } });
    const call = fixture.open();
    call.request({ create_request: { key: a, progress_notify: true } });
    call.take();
    fixture.advance(99);
    expect(call.take().length).toBe(0);
    fixture.advance(11);
    expect(call.take().length).toBe(1);
  });
});

describe("MemberWatches and refusals", () => {
  test("a caller without permission gets etcd's text; a negative revision is noticed first", () => {
    const asked: string[] = [];
    const fixture = new WatchFixture({
      access: {
        identify: () => ({ userName: "ann" }),
        refuse: ({ token }, [need]) => {
          asked.push(`${token} ${utf8Text(need!.key)}-${utf8Text(need!.rangeEnd)}`);
          return need!.key[0] === 0 ? null : errPermissionDenied;
        },
        refuseUser: () => null,
      },
    });
    const call = fixture.open(Infinity, { token: "ann's" });
    call.request({ create_request: { key: a, watch_id: 4, range_end: utf8("b") } });
    call.request({ create_request: { key: a, start_revision: -3 } });
    call.request({ create_request: {} });
    expect(seen(call)).toEqual([
      '#-1 @1 created canceled "rpc error: code = PermissionDenied desc = etcdserver: permission denied"',
      '#-1 @1 created canceled "etcdserver: mvcc: required revision has been compacted"',
      "#0 @1 created",
    ]);
    expect(asked).toEqual(["ann's a-b", "ann's \u0000-"]);
  });

  test("watchers of one stream are bounded", () => {
    const fixture = new WatchFixture({ limits: { watchersPerStreamMax: 2 } });
    const call = fixture.open();
    for (let i = 0; i < 3; i++) call.request({ create_request: { key: a } });
    expect(seen(call).at(-1)).toBe('#-1 @1 created canceled "etcdserver: too many requests"');
  });

  test("an empty request is ignored", () => {
    const fixture = new WatchFixture();
    const call = fixture.open();
    call.request({});
    expect(seen(call)).toEqual([]);
  });
});

describe("MemberWatches after a gap in the history", () => {
  /** Replaces the store with one that is two revisions ahead, and runs no background work. */
  function skipHistory({ source, hub }: WatchFixture): number {
    for (const value of ["1", "2"]) source.commit([put("a", value)]);
    source.compact(source.revision());
    source.replacedCount++;
    hub.onStoreReplaced();
    return source.revision();
  }

  function openWatchers(fixture: WatchFixture, count: number): FakeWatchCall {
    const call = fixture.open();
    for (let i = 0; i < count; i++) call.request({ create_request: { key: a } });
    call.take();
    return call;
  }

  test("cancels every watcher before the gap in the same turn, even if its stream is full", () => {
    const fixture = new WatchFixture();
    const full = fixture.open(10);
    full.request({ create_request: { key: a } });
    full.reading = false;
    const call = openWatchers(fixture, 1);
    call.request({ create_request: { key: a, start_revision: 100 } });
    for (let i = 0; i < 2; i++) fixture.commit([put("a", filler(100))]);
    expect(fixture.server.statistics().slowWatchers).toBe(1);
    call.take();
    const revision = skipHistory(fixture);
    expect(seen(call)).toEqual([`#0 @0 canceled compacted=${revision}`]);
    expect(seen(full).at(-1)).toBe(`#0 @0 canceled compacted=${revision}`);
    full.drainAll();
    fixture.settle();
    expect([...seen(call), ...seen(full)]).toEqual([]);
  });

  test("ends a stream whose watchers exceed the limit of one turn", () => {
    const fixture = new WatchFixture();
    const calls = [CANCELED_AT_ONCE_MAX, 2, 1].map((count) => openWatchers(fixture, count));
    skipHistory(fixture);
    expect(calls.map((call) => [call.take().length, call.error?.code])).toEqual([
      [CANCELED_AT_ONCE_MAX, undefined],
      [0, GrpcCode.Unavailable],
      [1, undefined],
    ]);
  });

  test("ends a stream that is in the middle of a large response", () => {
    const fixture = new WatchFixture();
    const call = fixture.open(50_000);
    call.request({ create_request: { key: a, range_end: utf8("b") } });
    call.reading = false;
    fixture.commit(Array.from({ length: 3000 }, (_, at) => put(`a${at}`, filler(300))));
    fixture.settle();
    skipHistory(fixture);
    expect(call.error?.code).toBe(GrpcCode.Unavailable);
  });
});
