// Node decides by the argument of `gc` what it collects, and its versions read that argument differently.
import { expect } from "bun:test";
import { join } from "node:path";
import { needs } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

needs("node").test.each([
  [100, "Scavenge"],
  [10, "Mark-Compact"],
])("with %d MiB free, a program on Node runs a collection of the kind %s", async (mib, kind) => {
  const { outputs } = await Bun.build({
    entrypoints: [join(repositoryDirectory, "src/client/embed/program-garbage.ts")],
    target: "node",
  });
  const program = `${await outputs[0].text()}; garbageLimiter(() => ${mib} << 20)(1 << 20);`;
  const { stdout } = Bun.spawnSync(["node", "--trace-gc", "--input-type=module"], {
    stdin: Buffer.from(program),
  });
  // V8 gives "testing" as the reason for a collection that the program has requested.
  expect(stdout.toString().match(/(?<=ms: )\S+(?=.*testing)/g)).toEqual([kind]);
});
