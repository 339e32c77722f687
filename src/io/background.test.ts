import { expect, test } from "bun:test";
import { budget, STEP_UNITS } from "../base/budget.ts";
import { Background, type BackgroundTask } from "./background.ts";
import { SimClock } from "./testing/sim-clock.ts";

/** A clock that test code can move on, as if it worked. */
class WorkClock extends SimClock {
  #workedMs = 0;
  override monotonicMs(): number {
    return super.monotonicMs() + this.#workedMs;
  }
  work(ms: number): void {
    this.#workedMs += ms;
  }
}

function setup() {
  const clock = new WorkClock();
  const background = new Background(clock);
  const log: string[] = [];
  const task = (name: string, steps: number, stepMs: number): BackgroundTask => {
    let left = steps;
    return () => {
      clock.work(stepMs);
      log.push(name);
      return --left > 0;
    };
  };
  const turn = () => {
    log.length = 0;
    return clock.runNext(clock.monotonicMs()) ? log.join("") : null;
  };
  return { clock, background, task, turn };
}

test("Background works two milliseconds a turn, and tasks take turns", () => {
  const { background, task, turn } = setup();
  background.add(task("a", 4, 0.5));
  background.add(task("b", 6, 0.5));
  expect(turn()).toBe("abab");
  expect(turn()).toBe("abab");
  expect(turn()).toBe("bb");
  expect(turn()).toBeNull();
});

test("Background always gets something done, also when a step is longer than a turn", () => {
  const { background, task, turn } = setup();
  background.add(task("a", 2, 50));
  background.add(task("b", 1, 50));
  expect(turn()).toBe("a");
  expect(turn()).toBe("b");
  expect(turn()).toBe("a");
  expect(turn()).toBeNull();
});

test("Background has one bound for requests and tasks together, and both go on", () => {
  for (const count of [1, 100]) {
    const { clock, background } = setup();
    const workedMs = new Map<string, number>();
    const add = (name: string): (() => boolean) => {
      workedMs.set(name, 0);
      return () => {
        clock.work(0.25);
        workedMs.set(name, workedMs.get(name)! + 0.25);
        return workedMs.get(name)! < 10;
      };
    };
    for (let i = 0; i < 10; i++) background.add(add(`task ${i}`));
    let startMs = clock.monotonicMs();
    for (let i = 0; i < count; i++) expect(background.serve(add(`request ${i}`))).toBe(false);
    // The first one takes its part of the turn. The others begin, so that short ones never wait.
    expect(clock.monotonicMs() - startMs).toBe(1.5 + (count - 1) * 0.25);
    while (clock.runNext(clock.monotonicMs())) {
      expect(clock.monotonicMs() - startMs).toBeLessThanOrEqual(2 + (count - 1) * 0.25);
      startMs = clock.monotonicMs();
    }
    expect([...workedMs.values()]).toEqual(new Array(count + 10).fill(10));
  }
});

test("Background finishes a short request at once, and a long one before its tasks", () => {
  const { background, task, turn } = setup();
  expect(background.serve(task("a", 4, 0.25))).toBe(true);
  background.add(task("b", 2, 0.25));
  const long = task("c", 10, 0.5);
  expect(background.serve(long)).toBe(false);
  // The long request continues by itself.
  expect(background.serve(long)).toBe(false);
  expect(turn()).toBe("cb");
  expect(turn()).toBe("cccb");
  expect(turn()).toBe("ccc");
  expect(turn()).toBeNull();
});

test("Background leaves most of the thread to others while they have work", () => {
  const { clock, background, task, turn } = setup();
  background.add(task("a", 1000, 0.25));
  expect(turn()).toBe("aaaaaaaa");
  const turnBeside = (othersMs: number) => {
    clock.work(othersMs);
    return turn()!.length * 0.25;
  };
  // Others work for a put or two, and wait for the disk in between.
  expect(turnBeside(0.25)).toBe(0.5);
  expect(turnBeside(1)).toBe(0.5);
  // Under full load, background work still gets a fifth of the time.
  expect(turnBeside(4)).toBe(1);
  expect(turnBeside(50)).toBe(2);
  // Without other work, the event loop itself takes a little time between two turns.
  const startMs = clock.monotonicMs();
  while (turnBeside(0.0625) < 2);
  expect(clock.monotonicMs() - startMs).toBeWithin(20, 24);
});

test("Background lets whatever arrived meanwhile go first", () => {
  const { clock, background, task, turn } = setup();
  background.add(task("a", 10, 1));
  expect(turn()).toBe("aa");
  let arrived = 0;
  clock.soon(() => arrived++);
  turn();
  turn();
  expect(arrived).toBe(1);
});

test("Background runs a task added twice once at a time, and one that adds itself again", () => {
  const { background, turn } = setup();
  let runs = 0;
  const task = () => ++runs < 3;
  background.add(task);
  background.add(task);
  turn();
  expect(runs).toBe(3);
  background.add(task);
  turn();
  expect(runs).toBe(4);
});

test("Background gives a task one turn in a round, also when it adds itself and goes on", () => {
  const { background, task, turn } = setup();
  const steps = task("a", 4, 0.5);
  const eager = (): boolean => {
    background.add(eager);
    return steps();
  };
  background.add(eager);
  background.add(task("b", 4, 0.5));
  expect(turn()).toBe("abab");
  expect(turn()).toBe("abab");
});

test("Background ends a task that stops it and wants to go on", () => {
  const { background, task, turn } = setup();
  const steps = task("a", 4, 0.5);
  background.add(() => {
    background.stop();
    return steps();
  });
  expect(turn()).toBe("a");
  expect(turn()).toBeNull();
});

test("Background does nothing after a stop", () => {
  const { background, task, turn } = setup();
  background.add(task("a", 5, 3));
  turn();
  background.stop();
  expect(turn()).toBe("");
  background.add(task("b", 1, 1));
  expect(turn()).toBeNull();
});

test("Background.run finishes short work at once and spreads long work over turns", () => {
  const { clock, background, turn } = setup();
  function* work(units: number) {
    for (let done = 0; done < units; done++) {
      budget.spend(1);
      clock.work(0.001);
      if (budget.isSpent()) yield;
    }
    return units;
  }
  const results: number[] = [];
  background.run(work(10), (result) => results.push(result));
  background.run(work(50 * STEP_UNITS), (result) => results.push(result));
  expect(results).toEqual([10]);
  let turns = 0;
  while (turn() !== null) turns++;
  expect(results).toEqual([10, 50 * STEP_UNITS]);
  expect(turns).toBeGreaterThan(5);
});

test("Background.mayStart rejects further work once a turn has spent its units", () => {
  const { background, turn } = setup();
  expect(background.mayStart()).toBe(true);
  budget.spend(100 * STEP_UNITS);
  expect(background.mayStart()).toBe(false);
  turn();
  expect(background.mayStart()).toBe(true);
});
