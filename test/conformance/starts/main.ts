// Records what a program does in every cell, or in those that match PATTERN, as one column of recorded.json.
//   bun test/conformance/starts/main.ts COLUMN DIRECTORY [PATTERN]
// DIRECTORY contains etcd, etcdctl and etcdutl. The column of this checkout is "cairn", and its directory is dist.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { CELLS } from "./cells.ts";
import { Site } from "./site.ts";

/** A state counts once it has lasted this long. A busy machine can make a member seem to wait, so that takes longer. */
const SETTLED_MS = 6000;
const SETTLED_WAITING_MS = 20_000;
const PATH = join(import.meta.dir, "recorded.json");

const [column, directory, pattern = ""] = process.argv.slice(2);
const names = { server: "etcd", ctl: "etcdctl", util: "etcdutl" };
const site = await Site.create((role) => [resolve(directory, names[role])]);
const hasDoctor = existsSync(join(directory, "cairn"));

async function settledState() {
  let [state, sinceMs] = ["", performance.now()];
  for (let round = 0; round < 100; round++) {
    await Bun.sleep(2000);
    const latest = await site.observe();
    if (latest !== state) [state, sinceMs] = [latest, performance.now()];
    if (performance.now() - sinceMs > (state.includes("waits") ? SETTLED_WAITING_MS : SETTLED_MS))
      return state;
  }
  return "keeps changing";
}

try {
  for (const cell of CELLS.filter((each) => each.match(pattern))) {
    const steps = [];
    await site.run(cell, async (step) => {
      const state = await settledState();
      const doctor = hasDoctor && (await site.doctor());
      const verdict =
        doctor && /^(BROKEN|RISK|All is well|No problems|No check)/m.exec(doctor.stdout)?.[0];
      steps.push(`${step}: ${state}${verdict ? `; doctor: ${verdict}` : ""}`);
    });
    console.log(cell, steps);
    const recorded = JSON.parse(readFileSync(PATH, "utf8"));
    recorded[cell] = { ...recorded[cell], [column]: steps };
    writeFileSync(PATH, `${JSON.stringify(recorded, null, 2)}\n`);
  }
} finally {
  await site.remove();
}
