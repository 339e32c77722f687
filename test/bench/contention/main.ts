// Measures the transactions of the client under contention, in simulated time, and prints a table.
//
//   bun test/bench/contention/main.ts [--only REGEXP] [--seeds 3] [NAME=CHECKOUT…]
//
// Each other checkout gets a column before this one's. A write takes 3 ms longer than a read. A cell shows calls per
// second / attempts per call / longest call in ms, as means over the seeds, and then the number of calls that failed.
// A "<" marks a rate that is more than a tenth below that of the first column.
import { drainMicrotasks } from "bun:jsc";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { Run } from "./run.ts";
import { WORKLOADS } from "./workloads.ts";

const { values, positionals } = parseArgs({
  options: { only: { type: "string", default: "" }, seeds: { type: "string", default: "3" } },
  allowPositionals: true,
});
const checkouts = [
  ...positionals.map((each) => each.split("=")),
  ["this checkout", repositoryDirectory],
];

/** Returns a function that connects the checkout's client to a simulated store. */
async function connectorOf([, checkout]) {
  const { Kv } = await import(resolve(checkout, "src/client/public/kv.ts"));
  const { EtcdClient } = await import(resolve(checkout, "src/client/etcd-client.ts"));
  return (store) => new Kv(new EtcdClient(store));
}

/** Must run outside any microtask, so that it can drain them between two timers. */
function measure(connect, roundTripMs, body, seed) {
  const random = new SeededRandom(seed);
  Math.random = () => random.next();
  const run = new Run(connect, roundTripMs);
  const done = body(run);
  for (drainMicrotasks(); Bun.peek.status(done) === "pending"; drainMicrotasks()) {
    if (!run.clock.runNext()) throw new Error("the workload does not finish");
  }
  if (Bun.peek.status(done) === "rejected") throw Bun.peek(done);
  const { calls, inTime, attempts, longestMs, failed } = run.totals;
  return [(inTime * 1000) / (run.endMs - run.startMs), attempts / calls, longestMs, failed];
}

function meansOf(connect, roundTripMs, body) {
  const runs = Array.from({ length: Number(values.seeds) }, (_, at) =>
    measure(connect, roundTripMs, body, at + 1),
  );
  return runs[0].map((_, at) => runs.reduce((sum, each) => sum + each[at], 0) / runs.length);
}

function cellOf([rate, attempts, longestMs, failed], [firstRate]) {
  const figures = [rate.toFixed(rate < 100 ? 1 : 0), attempts.toFixed(1), Math.round(longestMs)];
  const mark = rate < 0.9 * firstRate ? "<" : "";
  return mark + figures.join("/") + (failed ? `, ${failed.toFixed(1)} failed` : "");
}

const connectors = await Promise.all(checkouts.map(connectorOf));
setImmediate(() => {
  console.log(`| workload | round trip | ${checkouts.map(([name]) => name).join(" | ")} |`);
  console.log(`|---|--:|${"---|".repeat(checkouts.length)}`);
  for (const [name, roundTripsMs, body] of WORKLOADS) {
    for (const roundTripMs of roundTripsMs) {
      if (!new RegExp(values.only).test(`${name} @${roundTripMs}`)) continue;
      const means = connectors.map((connect) => meansOf(connect, roundTripMs, body));
      const cells = means.map((each) => cellOf(each, means[0]));
      console.log(`| ${name} | ${roundTripMs} | ${cells.join(" | ")} |`);
    }
  }
});
