import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { DEFAULT_KEEPALIVE } from "../http2/index.ts";
import { IdleTimer } from "./idle-timer.ts";

test.each([1000, 60_000])(
  "a pause does not use up a ping's timeout (interval %d)",
  (intervalMs) => {
    const clock = new SimClock();
    const events: string[] = [];
    const startMs = clock.monotonicMs();
    const options = { ...DEFAULT_KEEPALIVE, intervalMs, timeoutMs: 20_000 };
    new IdleTimer(clock, options, {
      lastReceivedMs: () => startMs,
      ping: () => events.push("ping"),
      giveUp: () => events.push("closed"),
    });
    clock.advance(intervalMs);
    clock.stand(100_000);
    clock.advance(15_000);
    expect(events).toEqual(["ping"]);
    clock.advance(5000);
    expect(events).toEqual(["ping", "closed"]);
  },
);
