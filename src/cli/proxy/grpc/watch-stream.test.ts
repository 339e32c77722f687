import { expect, test } from "bun:test";
import {
  errInvalidAuthToken,
  GrpcCode,
  type WatchCreateRequestInit,
  type WatchResponse,
} from "../../../api/index.ts";
import { budget, STEP_UNITS } from "../../../base/budget.ts";
import { utf8, utf8Text } from "../../../base/bytes.ts";
import type { WatchClient, WatchListener } from "../../../client/index.ts";
import { FakeWatchCall } from "../../../server/watch/testing/watch-fixture.ts";
import { ProxyCounters } from "./counters.ts";
import { Namespace } from "./namespace.ts";
import { WatchHub } from "./watch-hub.ts";
import { WatchStream } from "./watch-stream.ts";

const HEADER = { cluster_id: 1n, member_id: 2n, revision: 5, raft_term: 3 };
const DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
const REFUSAL = { watch_id: -1, created: true, canceled: true, cancel_reason: DENIED };

/** A client of the proxy, and the cluster behind it, whose answers the test gives. */
function open(namespace = "") {
  const asked: { request: WatchCreateRequestInit; listener: WatchListener }[] = [];
  const upstream = { isPaused: false, watches: 0 };
  const tasks = [];
  /** Runs one step of the oldest task. Returns false if there is none. */
  const step = () => {
    const task = tasks.shift();
    if (task === undefined) return false;
    budget.renew();
    if (task.steps.next().done) task.done();
    else tasks.push(task);
    return true;
  };
  const background = {
    run: (steps, done) => {
      tasks.unshift({ steps, done });
      step();
    },
  };
  const cluster = {
    watch: (request: WatchCreateRequestInit, listener: WatchListener) => {
      asked.push({ request, listener });
      upstream.watches++;
      return {
        cancel: () => upstream.watches--,
        pause: () => (upstream.isPaused = true),
        resume: () => (upstream.isPaused = false),
      };
    },
    requestProgress: () => {},
  };
  const hub = new WatchHub(
    cluster as Partial<WatchClient> as WatchClient,
    new ProxyCounters(),
    background,
  );
  const call = new FakeWatchCall();
  new WatchStream(hub, new Namespace(utf8(namespace)), call, call, () => {});
  const answer = (index: number, response: Partial<WatchResponse>): void => {
    const { listener } = asked[index]!;
    listener.onResponse({ header: HEADER, events: [], ...response } as WatchResponse);
    if (response.canceled) listener.onEnd(null);
  };
  return { asked, call, answer, step, upstream };
}

const idsOf = (call: FakeWatchCall): unknown[] =>
  call.take().map(({ header, watch_id, created, canceled, cancel_reason }) => {
    expect(header).toBeDefined();
    return { watch_id, created, canceled, cancel_reason };
  });

test("a refused watch has the id -1, as at a member, and takes no id from others", () => {
  const { call, answer } = open();
  call.request({ create_request: { key: utf8("a") } });
  call.request({ create_request: { key: utf8("b"), watch_id: 7 } });
  answer(0, { ...REFUSAL });
  answer(1, { ...REFUSAL });
  expect(idsOf(call)).toEqual([REFUSAL, REFUSAL]);
  call.request({ create_request: { key: utf8("b"), watch_id: 7 } });
  answer(2, { watch_id: 0, created: true, canceled: false, cancel_reason: "" });
  expect(idsOf(call)).toEqual([{ watch_id: 7, created: true, canceled: false, cancel_reason: "" }]);
});

test("a watch that the cluster does not take up again ends under its own id", () => {
  const { call, answer } = open();
  const created = { watch_id: 0, created: true, canceled: false, cancel_reason: "" };
  call.request({ create_request: { key: utf8("a"), watch_id: 4 } });
  answer(0, created);
  answer(0, created);
  answer(0, { ...REFUSAL });
  expect(idsOf(call)).toEqual([
    { ...created, watch_id: 4 },
    { ...REFUSAL, watch_id: 4, created: false },
  ]);
});

test("a watch that cannot resume because of its token ends the stream, so that the client reconnects", () => {
  const { call, answer } = open();
  const failures = [];
  call.fail = ({ code }) => failures.push(code);
  call.request({ create_request: { key: utf8("a") } });
  answer(0, { created: true });
  const cancel_reason = `rpc error: code = Unauthenticated desc = ${errInvalidAuthToken.message}`;
  answer(0, { ...REFUSAL, cancel_reason });
  expect([call.take().length, failures]).toEqual([1, [GrpcCode.Unavailable]]);
});

test("a watch that is canceled before the cluster answered has both its answers", () => {
  const { call } = open();
  call.request({ create_request: { key: utf8("a"), watch_id: 4 } });
  call.request({ create_request: { key: utf8("a"), watch_id: 4 } });
  call.request({ cancel_request: { watch_id: 4 } });
  expect(idsOf(call)).toMatchObject([
    { watch_id: -1, created: true },
    { watch_id: 4, created: true, canceled: false },
    { watch_id: 4, created: false, canceled: true },
  ]);
});

test("a watch from the empty key on stays within the namespace", () => {
  const { asked, call } = open("ns/");
  call.request({ create_request: { range_end: new Uint8Array([0]) } });
  const { key, range_end } = asked[0]!.request;
  expect([utf8Text(key!), utf8Text(range_end!)]).toEqual(["ns/\0", "ns0"]);
});

const putAt = (revision) => ({ events: [{ kv: { key: utf8("ns/a"), mod_revision: revision } }] });

test("a shared watch is passed on in steps, while the stream from the cluster is paused", () => {
  const { call, answer, step, upstream } = open("ns/");
  for (let i = 0; i < 1000; i++) {
    call.request({ create_request: { key: utf8("a") } });
    answer(i, { created: true });
  }
  expect([call.take().length, upstream.watches]).toEqual([1000, 1]);
  answer(0, putAt(6));
  answer(0, putAt(7));
  expect(call.responses.length).toBeLessThan(STEP_UNITS);
  expect(upstream.isPaused).toBeTrue();
  while (step());
  const seen = call.take().map(({ events: [{ kv }] }) => `${utf8Text(kv.key)}@${kv.mod_revision}`);
  expect(seen).toEqual([...Array(1000).fill("a@6"), ...Array(1000).fill("a@7")]);
  expect(upstream.isPaused).toBeFalse();
  call.hangUp();
  expect(upstream.watches).toBe(1);
  while (step());
  expect(upstream.watches).toBe(0);
});

test("a client that does not read leaves the watch, and continues after its last event", () => {
  const { asked, call, answer, upstream } = open("ns/");
  call.request({ create_request: { key: utf8("a") } });
  answer(0, { created: true });
  call.highWaterBytes = 1;
  call.queuedBytes = 1 << 30;
  answer(0, putAt(6));
  answer(0, putAt(7));
  expect([call.take().length, upstream.watches]).toEqual([2, 0]);
  call.drainAll();
  expect(asked.map(({ request }) => request.start_revision)).toEqual([0, 7]);
});

test("watch ids keep all of their 64 bits", () => {
  const { call } = open();
  const ids = [2n ** 62n, 2n ** 62n + 1n];
  for (const watch_id of ids) call.request({ create_request: { key: utf8("a"), watch_id } });
  for (const watch_id of ids) call.request({ cancel_request: { watch_id } });
  expect(idsOf(call)).toMatchObject(
    ids.flatMap((watch_id) => [
      { watch_id, created: true, canceled: false },
      { watch_id, canceled: true },
    ]),
  );
});
