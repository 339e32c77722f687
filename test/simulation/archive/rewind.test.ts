// A bucket or a machine goes back in time under a single member.
import { expect, test } from "bun:test";
import { long } from "../../support/marks.ts";
import { checkRewind, NEXT_STEPS, REWINDS } from "./rewind.ts";
import { runScenario } from "./scenario.ts";

function run(mode, event, isRolledBack, successor, next) {
  const newWrites = event === "reverted machine" ? 20 : 1;
  const rewind = { event, isRolledBack, successor, next, oldWrites: 6, newWrites, idleMs: 6000 };
  runScenario(mode, ({ stage, fleet }) =>
    checkRewind(
      stage,
      { mode, production: fleet.deployment, isInMemory: false, latencyMs: 5 },
      rewind,
    ),
  );
}

test("a new store is left alone although its timeline has another name", () =>
  run("synced", "emptied prefix", true, "runs", "write"));

test.each(["production", "copy"])(
  "a test copy and production both continue if the %s refills their emptied prefix",
  (first) =>
    runScenario("backup", async (scenario) => {
      const production = await scenario.start();
      await scenario.write(production);
      const copy = await scenario.startCopy();
      await scenario.quiet(6000);
      scenario.bucket.empty();
      for (const instance of first === "copy" ? [copy, production] : [production, copy]) {
        await scenario.write(instance);
        await scenario.quiet(3000);
      }
      expect([production.isReplaced, copy.isReplaced]).toEqual([false, false]);
    }),
);

for (const mode of ["synced", "backup"]) {
  for (const event of REWINDS) {
    for (const successor of event === "reverted machine" ? ["stops"] : ["none", "runs"]) {
      const name = `${mode}, ${event}, successor: ${successor}, rolled back: %p`;
      long.test.each([false, true])(name, (isRolledBack) => {
        for (const next of NEXT_STEPS) run(mode, event, isRolledBack, successor, next);
      });
    }
  }
}
