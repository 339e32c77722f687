import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { EntryApplier } from "./entry-applier.ts";

test("a command is timed from the previous reply, or from the start of its first slice", () => {
  const clock = new SimClock(0);
  const [observed, replies] = [[], []];
  const applier = new EntryApplier({
    clock,
    stateMachine: {
      apply(entry, reply) {
        clock.stand(10);
        if (--entry.steps === 0) reply(entry.index, 5, "reply", 9);
        return entry.steps === 0;
      },
    },
    observe: (...values) => observed.push(values),
    reply: (...values) => replies.push([...values, applier.replyingSinceMs(), applier.replyMs()]),
  });
  const entries = [1, 2, 1].map((steps, index) => ({ index, steps, data: `data ${index}` }));
  const results = [[0, 1], [1], [2]].flatMap((slice) => {
    clock.stand(100);
    const startMs = clock.monotonicMs();
    return slice.map((index) => applier.apply(entries[index], startMs));
  });
  expect(results).toEqual([true, false, true, true]);
  expect(observed).toEqual(
    [0.01, 0.12, 0.01].map((seconds, i) => [5, "reply", seconds, `data ${i}`]),
  );
  expect(replies).toEqual([
    [0, 5, "reply", 9, 100, 110],
    [1, 5, "reply", 9, 110, 230],
    [2, 5, "reply", 9, 330, 340],
  ]);
  expect([applier.replyingSinceMs(), applier.replyMs()]).toEqual([null, null]);
});
