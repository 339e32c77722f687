// Restores a running cluster of three processes again and again, while members are killed and the archive is taken
// away at random steps. Afterwards all members must have the old state, or all the restored one.
//
//   bun test/soak/live-restores.ts [RESTORES] [SEED]
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SeededRandom } from "../../src/io/testing/seeded-random.ts";
import { method } from "../conformance/differential/grpc-client.ts";
import { checkSameState } from "../support/cluster/cluster-checks.ts";
import { ClusterProcesses } from "../support/cluster/cluster-processes.ts";
import { LiveRestore, saveSnapshot, send } from "../support/cluster/live-restore.ts";
import { serverCommand } from "../support/reference-etcd.ts";

const FAULTS = ["none", "kill one", "kill one", "kill all", "archive outage"] as const;
const OUTAGE_MS = 300;

const [count = 100, seed = 1] = process.argv.slice(2).map(Number);
const random = new SeededRandom(seed);
const below = (limit: number) => random.uint32() % limit;
const directory = mkdtempSync(join(tmpdir(), "cairn-live-restores-"));
const mount = join(directory, "mount");
mkdirSync(join(mount, "archive"), { recursive: true });
const cluster = await ClusterProcesses.start({
  command: serverCommand("cairn"),
  size: 3,
  proxied: false,
  heartbeatMs: 50,
  electionMs: 500,
  flags: [`--archive=file://${mount}/archive`, "--archive-interval=100ms"],
});
const endpoints = cluster.members.map(({ endpoint }) => endpoint);
const put = (key: string, value: string) => cluster.ask(method("KV", "Put"), { key, value });

async function inject(fault: (typeof FAULTS)[number], victim: number): Promise<void> {
  if (fault === "archive outage") {
    // A file in the directory's place makes every access fail.
    renameSync(mount, `${mount}.away`);
    writeFileSync(mount, "");
    await Bun.sleep(OUTAGE_MS);
    rmSync(mount);
    renameSync(`${mount}.away`, mount);
  } else if (fault !== "none") {
    const victims = fault === "kill all" ? cluster.members : [cluster.members[victim]!];
    await Promise.all(victims.map((member) => member.kill()));
    for (const member of victims) cluster.restart(member);
  }
}

/** Waits until the restore has ended in one way or the other. */
async function settle(run: LiveRestore): Promise<void> {
  await cluster.wait("the end of the restore", async () => {
    const status = await send(endpoints[0]!, "GET", `/restore/${run.id}`).catch((error) => error);
    if (status instanceof Error) return status.message.startsWith("404");
    await run.abandon().catch(() => {});
    return status.phase === "done" || status.phase === "failed";
  });
  await cluster.waitHealthy();
}

async function stateOf(endpoint: string): Promise<string> {
  let state = "";
  await cluster.wait("a read", async () => {
    const response = await fetch(`http://${endpoint}/kv/state/?list=json`).catch(() => null);
    if (response?.ok !== true) return false;
    state = (await response.text()).match(/value-\w+/g)?.join() ?? "";
    return true;
  });
  return state;
}

const outcomes = new Map<string, number>();
try {
  for (let n = 0; n < 20; n++) await put(`filler/${n}`, "x".repeat(50_000));
  await put("state/a", "value-restored");
  const snapshot = await saveSnapshot(endpoints[0]!, directory);
  let commitMs = 200;
  for (let round = 1; round <= count; round++) {
    await put("state/a", `value-${round}`);
    await put("state/b", `value-${round}`);
    const fault = FAULTS[below(FAULTS.length)]!;
    const [victim, first, percent, isEarly] = [below(3), below(3), below(100), below(5) === 0];
    const run = new LiveRestore([...endpoints.slice(first), ...endpoints.slice(0, first)]);
    await run.upload(snapshot);
    if (!isEarly) await run.until("ready");
    const startMs = performance.now();
    const committing = run.until("ready").then(() => run.commit());
    const [isDone] = await Promise.all([
      committing.then(Boolean, (error) => {
        if (fault === "none") throw error;
        return false;
      }),
      Bun.sleep((commitMs * percent) / 100).then(() => inject(fault, victim)),
    ]);
    if (fault === "none") commitMs = performance.now() - startMs;
    await settle(run);
    // A write pushes any entry that is still on its way into the past.
    await put("barrier", "");
    const states = await Promise.all(endpoints.map(stateOf));
    const isRestored = isDone || states[0] === "value-restored";
    const expected = isRestored ? "value-restored" : `value-${round},value-${round}`;
    assert.deepEqual(states, [expected, expected, expected], `round ${round}: ${fault}`);
    assert.deepEqual(await checkSameState(cluster), []);
    const outcome = `${fault}: ${isRestored ? "restored" : "old"} state`;
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
    console.log(`${round}: ${outcome}`);
  }
  console.log(Object.fromEntries([...outcomes].sort()));
} catch (error) {
  console.error(cluster.logs());
  throw error;
} finally {
  await cluster.remove();
  rmSync(directory, { recursive: true, force: true });
}
