/** Runs the enumeration of link faults, and prints each case that violates a property. */
import { parseArgs } from "node:util";
import { casesOf } from "./cases.ts";
import { judge, successesOf } from "./checker.ts";
import { FAMILIES, upTo } from "./patterns.ts";

const USAGE = `bun test/simulation/links/main.ts [options] FAMILY...

The families are ${Object.keys(FAMILIES).join(", ")}. A case that was printed as JSON can be given instead.

  --seed N     chooses the clients, the networks and the order of the cases (1)
  --count N    run only that many cases of each family
  --one-load   run each pattern with only one of the loads
  --old-rule   all members follow the rule of release 0.8.0`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "Infinity" },
    "one-load": { type: "boolean" },
    "old-rule": { type: "boolean" },
  },
});
const [seed, count] = [Number(values.seed), Number(values.count)];
const isKnown = (name) => name in FAMILIES || name.startsWith("{");
if (positionals.length === 0 || !positionals.every(isKnown) || !(seed >= 0 && count > 0)) {
  console.error(USAGE);
  process.exit(2);
}

function summaryOf(outcome): string {
  const elections = outcome.elections.map(({ at, leader }) => `m${leader} at ${at.toFixed()} s`);
  const leases = outcome.leases.renewed.map(Number).join("");
  return `${successesOf(outcome)} of ${outcome.writes.length} writes, leases ${leases}, elected [${elections}]`;
}

function selectedCases(name: string) {
  const cases = name in FAMILIES ? casesOf(name, seed) : [JSON.parse(name)];
  if (!values["one-load"]) return cases;
  return [...new Map(cases.map((each) => [each.pattern, each])).values()];
}

for (const name of positionals) {
  const cases = selectedCases(name);
  const totals = { cases: 0, failed: 0, writes: 0, writesByOldRule: 0 };
  for (const each of cases.slice(0, count)) {
    const oldMembers = values["old-rule"] ? upTo(each.pattern.length) : [];
    const { outcome, old, violations } = judge({ ...each, oldMembers });
    if (++totals.cases % 50 === 0) console.error(`${name}: ${totals.cases} cases have run`);
    totals.writes += successesOf(outcome);
    if (old) totals.writesByOldRule += successesOf(old);
    // Pending promises keep the members of a finished run in memory.
    await Bun.sleep(0);
    if (violations.length === 0) continue;
    totals.failed++;
    process.exitCode = 1;
    console.log(`${JSON.stringify(each)}\n  ${violations.join(", ")}: ${summaryOf(outcome)}`);
    if (old) console.log(`  by the old rule: ${summaryOf(old)}`);
  }
  console.log(`${name}, which has ${cases.length} cases: ${JSON.stringify(totals)}`);
}
