import { expect, spyOn, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import {
  BUCKET_RECOVERED,
  BUCKET_UNAVAILABLE,
  RETRYING_REQUEST,
  RETRYING_START,
} from "../../base/embedding-messages.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { clock } from "./clock.ts";
import { onFreePorts } from "./free-ports.ts";
import { MemberError } from "./member-error.ts";
import { MemberRun } from "./member-run.ts";

/** Says a last line while it is stopped, and ends with the code. */
class FailingRun extends MemberRun {
  readonly #line: string;
  readonly #code: number;

  constructor(line: string, code: number) {
    super({ flags: {}, onLog: undefined });
    this.#line = line;
    this.#code = code;
  }

  override end(): Promise<void> {
    return this.endBy(() => {
      this.hear(['{"level":"info","msg":"begins"}', this.#line]);
      this.hasEnded(this.#code, null);
    });
  }
}

test("a member that fails while it is stopped is not taken for a stopped one", async () => {
  const failure = '{"level":"fatal","msg":"the disk failed","error":"no space left"}';
  const warning = '{"level":"warn","msg":"failed to verify flags","error":"too short"}';
  const runs = [
    new FailingRun(failure, 0),
    new FailingRun(failure, 1),
    new FailingRun(warning, 1),
    new FailingRun("bad flag", 2),
  ];
  await Promise.all(runs.map((run) => run.end()));
  expect(runs.map(({ isStopped, signal }) => [isStopped, signal.reason.message])).toEqual([
    [true, "the member was stopped"],
    [false, "the disk failed: no space left"],
    [false, "failed to verify flags: too short"],
    [false, "bad flag"],
  ]);
});

test("a start is tried again with other ports if one of them was taken meanwhile", async () => {
  const tried: (readonly number[])[] = [];
  const start = async (ports: readonly number[]) => {
    if (tried.push(ports) < 3) throw new MemberError("bind: address already in use");
    return ports.length;
  };
  expect(await onFreePorts(6, start)).toBe(6);
  expect(new Set(tried.flat()).size).toBeGreaterThan(6);
  const failing = onFreePorts(1, () => Promise.reject(new MemberError("no space left")));
  await expect(failing).rejects.toThrow("no space left");
});

test("a member stops retrying its start once nobody waits for it", async () => {
  const run = new FailingRun("", 0);
  const answers = [true, false];
  let endCount = 0;
  run.end = () => endCount++;
  run.isAwaited = () => answers.shift();
  run.hear([RETRYING_START]);
  const { message } = await run.ready.catch((error) => error);
  expect([message, answers, endCount]).toEqual([BUCKET_UNAVAILABLE, [], 1]);
});

test.each([
  [RETRYING_REQUEST, 0, 500, false],
  [RETRYING_REQUEST, 0, 1500, true],
  [RETRYING_REQUEST, 2000, 1500, false],
  [RETRYING_START, 0, 500, true],
  [RETRYING_START, 2000, 1500, false],
])(
  "after %j, a takeover that is awaited for %d ms and recovers after %d ms ends: %p",
  async (line, awaitedMs, recoveryMs, isEnded) => {
    const time = new SimClock(0);
    using _now = spyOn(clock, "monotonicMs").mockImplementation(() => time.monotonicMs());
    using _timers = spyOn(clock, "setTimer").mockImplementation(time.setTimer.bind(time));
    const run = new FailingRun("", 0);
    run.isAwaited = () => time.monotonicMs() < awaitedMs;
    run.hear([line]);
    time.setTimer(recoveryMs, () => run.hear([BUCKET_RECOVERED]));
    while (time.runNext(5000)) await setImmediate();
    expect(run.signal.aborted).toBe(isEnded);
  },
);
