import { expect, test } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { until } from "../../../test/support/until.ts";
import type { LeaseKeepAliveRequest } from "../../api/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { type Caller, Client } from "../index.ts";
import { FakeMember } from "../testing/fake-member.ts";
import { keepLeaseAlive, renewLease } from "./lease-keeper.ts";

/** Renews until the lease ends; what the member answers to each request comes from `answers`. */
async function keep(
  answers: readonly (number | "cut" | "silence")[],
): Promise<{ ttls: number[]; error: unknown; tookMs: number }> {
  let index = 0;
  const member = await FakeMember.start((_name, request: LeaseKeepAliveRequest, call) => {
    const answer = answers[index++] ?? 0;
    if (answer === "cut") call.cut();
    else if (answer !== "silence") call.send({ ID: request.ID, TTL: answer });
  });
  const clock = new SimClock();
  clock.soon = (fire) => setImmediate(fire);
  const client = new Client({ clock, endpoints: [member.endpoint] });
  const ttls: number[] = [];
  let error: unknown;
  let isOver = false;
  const startMs = clock.monotonicMs();
  keepLeaseAlive(client, 7n, {
    onRenewed: (response) => ttls.push(response.TTL),
    onEnd: (failure) => {
      error = failure;
      isOver = true;
    },
  });
  // Client and member share this process: an answer takes a few turns, and a turn a tenth of a second.
  await until(() => {
    clock.advance(100);
    return isOver;
  });
  const tookMs = clock.monotonicMs() - startMs;
  client.close();
  member.stop();
  return { ttls, error, tookMs };
}

long.test("a lease is renewed at a third of its life until it is gone", async () => {
  const { ttls, error, tookMs } = await keep([30, 30, 0]);
  expect({ ttls, error }).toEqual({ ttls: [30, 30], error: null });
  // Two waits of a third of the lease's life.
  expect(tookMs).toBeGreaterThanOrEqual(20_000);
  expect(tookMs).toBeLessThan(40_000);
});

long.test("a broken stream is opened again while the lease may live", async () => {
  expect(await keep([60, "cut", 60, 0])).toMatchObject({ ttls: [60, 60], error: null });
});

long.test(
  "a member that does not answer is asked again on another stream, before the lease can end",
  async () => {
    const { ttls, error, tookMs } = await keep([60, "silence", 60, 0]);
    expect({ ttls, error }).toEqual({ ttls: [60, 60], error: null });
    expect(tookMs).toBeLessThan(70_000);
  },
);

test("a keeper whose lease has ended waits for no connection any more", async () => {
  const clock = new SimClock();
  let signal: AbortSignal | undefined;
  const unreachable: Caller = {
    clock,
    unary: () => new Promise(() => {}),
    stream: (_path, _listener, options) => {
      signal = options?.signal;
      return new Promise(() => {});
    },
    close() {},
  };
  const { promise: end, resolve: onEnd } = Promise.withResolvers<unknown>();
  keepLeaseAlive(unreachable, 7n, { onRenewed() {}, onEnd }, { lifeMs: 10_000 });
  expect(signal?.aborted).toBe(false);
  clock.advance(10_000);
  await end;
  expect(signal?.aborted).toBe(true);
});

/** A caller whose member answers renewals with the next of these times to live, and then no more. */
function answering(clock: Clock, ttls: number[]): Caller {
  return {
    clock,
    unary: () => new Promise(() => {}),
    stream: async (_path, listener) => ({
      send() {
        const TTL = ttls.shift();
        if (TTL !== undefined) listener.onMessage({ ID: 7n, TTL } as never);
        return true;
      },
      endSending() {},
      cancel() {},
      pause() {},
      resume() {},
    }),
    close() {},
  };
}

test("a lease whose grant took longer than its life sets no timer into the past", async () => {
  const delays: number[] = [];
  class WatchedClock extends SimClock {
    override setTimer(delayMs: number, fire: () => void): Timer {
      delays.push(delayMs);
      return super.setTimer(delayMs, fire);
    }
  }
  const caller = answering(new WatchedClock(), []);
  keepLeaseAlive(caller, 7n, { onRenewed() {}, onEnd() {} }, { lifeMs: -64 });
  await until(() => delays.length > 2);
  expect(Math.min(...delays)).toBe(0);
});

/** Timers and monotonic time stand still while this clock sleeps. */
class SleepyClock extends SimClock {
  sleptMs = 0;
  override wallMs(): number {
    return super.wallMs() + this.sleptMs;
  }
}

test.each([
  ["that is gone ends", [60, 0], 1000],
  ["that no member confirms ends soon", [60], 4000],
  ["that has survived goes on", [60, 60, 60], null],
])("after a sleep, a lease %s", async (_what, ttls, endMs) => {
  const clock = new SleepyClock();
  let endedMs: number | null = null;
  const onEnd = () => {
    endedMs = clock.monotonicMs();
  };
  keepLeaseAlive(answering(clock, ttls), 7n, { onRenewed() {}, onEnd }, { lifeMs: 60_000 });
  const wanted = ttls.length - 1;
  await until(() => ttls.length === wanted);
  const startMs = clock.monotonicMs();
  clock.sleptMs = 3_600_000;
  clock.advance(30_000);
  expect(endedMs === null ? null : endedMs - startMs).toBe(endMs);
});

test("a lease that is gone is an error when renewed once", async () => {
  const member = await FakeMember.start((_name, _request, call) => call.send({ ID: 7n, TTL: 0 }));
  const client = new Client({ clock: new BunClock(), endpoints: [member.endpoint] });
  await expect(renewLease(client, 7n)).rejects.toMatchObject({
    message: "etcdserver: requested lease not found",
  });
  client.close();
  member.stop();
});

test("a delayed first renewal comes on time, and its silence ends the lease early enough", async () => {
  const [clock, ttls] = [new SimClock(), [30]];
  let isOver = false;
  const listener = { onRenewed() {}, onEnd: () => (isOver = true) };
  keepLeaseAlive(answering(clock, ttls), 7n, listener, { lifeMs: 29_000, firstRenewalMs: 9000 });
  await Promise.resolve();
  clock.advance(8999);
  expect(ttls).toEqual([30]);
  clock.advance(1);
  expect(ttls).toEqual([]);
  clock.advance(29_000);
  expect(isOver).toBe(true);
});

test("a sleep while the stream is being opened ends the delay of the first renewal", async () => {
  const [clock, ttls] = [new SleepyClock(), [60]];
  const listener = { onRenewed() {}, onEnd() {} };
  keepLeaseAlive(answering(clock, ttls), 7n, listener, { lifeMs: 60_000, firstRenewalMs: 20_000 });
  clock.sleptMs = 55_000;
  clock.advance(1000);
  await Promise.resolve();
  expect(ttls).toEqual([]);
});
