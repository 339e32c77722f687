// Enumerates the interleavings of every model, or of those whose name contains --focus:
//   bun test/simulation/enumeration/main.ts [--focus NAME] [--deeper 1]

import { parseArgs } from "node:util";
import { explore } from "./explore.ts";
import { MODELS } from "./models.ts";

const { values } = parseArgs({
  options: { focus: { type: "string", default: "" }, deeper: { type: "string", default: "0" } },
});

const chosen = MODELS.filter(({ name }) => name.includes(values.focus));
if (chosen.length === 0) throw new Error(`no model has "${values.focus}" in its name`);
for (const { name, model, fullDepth } of chosen) {
  const depth = fullDepth + Number(values.deeper);
  const startMs = performance.now();
  const { stateCount, counts, counterexample } = explore(model, depth);
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  console.log(`${name}: ${stateCount} states to depth ${depth} in ${seconds} s`);
  console.log(
    `  ${[...counts]
      .sort()
      .map((pair) => pair.join(" "))
      .join(", ")}`,
  );
  if (counterexample === null) continue;
  console.log(`counterexample: ${counterexample}`);
  process.exit(1);
}
