// One cell of the fault table: a new cluster with the default timeouts, the judge, and one fault that is held and ends.
// Each cell runs in a process and a network of its own, so that cells can run side by side.

import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { ClusterProcesses } from "../cluster/cluster-processes.ts";
import type { MemberKind } from "../reference-etcd.ts";
import { type Cell, FAULTS, hold, membersIn, partsOf, snapshotFlags } from "./catalog.ts";
import { type Report, startJudge } from "./judge.ts";
import { isolated } from "./system.ts";

export interface CellPlan {
  readonly cell: Cell;
  readonly kind: MemberKind;
  /** Program and first words that start a server. */
  readonly command: readonly string[];
  /** Path of the judge's executable. */
  readonly judge: string;
  readonly holdSeconds: number;
  /** Adds concurrent puts through one client, some of them very large, to the load. */
  readonly hasBursts?: boolean;
  /** A directory to which the logs of the members are copied. */
  readonly logs?: string | undefined;
}

export interface CellResult extends Pick<Report, "figures" | "errors"> {
  readonly victims: readonly string[];
  /** When the fault was completely in place and when it ended, on the clock of the errors. */
  readonly heldSeconds: readonly [number, number];
}

/** A quiet cell is held for longer, so that its long lease is due well before the end. */
const QUIET_EXTRA_SECONDS = 40;
const BEFORE_MS = 2000;
/** The judge goes on for this long after all members are healthy again. */
const AFTER_MS = 4000;
const RECOVERY_MS_MAX = 40_000;
/** A leader goes on sending to a member that cannot respond, until 512 messages are unacknowledged. */
const WRITES_AT_START = { "cannot-dial/follower": 600 };

export function judgeCell(plan: CellPlan): Promise<CellResult> {
  return runIsolated(import.meta.path, plan);
}

/** Runs a script with the plan as its argument, and returns the JSON that it prints. */
export async function runIsolated(script: string, plan: object) {
  const child = Bun.spawn({
    ...isolated([process.execPath, script, JSON.stringify(plan)]),
    // Linux shares the CPU between sessions, so a busy cell does not starve the others.
    detached: true,
    stderr: "pipe",
  });
  const stop = () => child.kill();
  process.on("exit", stop);
  const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  process.off("exit", stop);
  if ((await child.exited) !== 0) throw new Error(errors);
  return JSON.parse(output);
}

/** Starts the cluster that a cell needs. It ends with the stack, which a signal disposes of too. */
export function startCell(
  plan: Pick<CellPlan, "cell" | "kind" | "command">,
  stack: AsyncDisposableStack,
): Promise<ClusterProcesses> {
  const { needs, needsShortLog } = FAULTS[partsOf(plan.cell)[0]];
  const starting = ClusterProcesses.start({
    command: plan.command,
    size: 3,
    electionMs: 1000,
    flags: needsShortLog ? snapshotFlags(plan.kind) : [],
    ...(needs === undefined ? {} : { [needs[0]]: true }),
  }).then((cluster) => stack.use(cluster));
  const interrupt = () =>
    starting.then(() => stack.disposeAsync()).finally(() => process.exit(130));
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, interrupt);
  return starting;
}

async function runCell(plan: CellPlan): Promise<CellResult> {
  const [name, role] = partsOf(plan.cell);
  await using stack = new AsyncDisposableStack();
  const cluster = await startCell(plan, stack);
  stack.defer(() => {
    if (plan.logs === undefined) return;
    for (const { name, logPath } of cluster.members)
      cpSync(logPath, join(plan.logs, `${name}.log`));
  });

  const endpoints = cluster.members.map(({ endpoint }) => endpoint);
  const { isQuiet } = FAULTS[name];
  const finish = await startJudge(plan.judge, endpoints, isQuiet, plan.hasBursts);
  const startMs = performance.now();
  const seconds = () => Math.round((performance.now() - startMs) / 100) / 10;
  const cpuWaitPercent = watchCpuWait(cluster);
  await Bun.sleep(BEFORE_MS);
  const victims = await membersIn(cluster, role);
  const leader = await cluster.waitForLeader();
  const fault = stack.use(await hold(cluster, name, victims));
  for (let count = 0; count < (WRITES_AT_START[plan.cell] ?? 0); count++) {
    await leader.client.unary(method("KV", "Put"), { key: "/load" }, { timeoutMilliseconds: 1000 });
  }
  const began = seconds();
  await Bun.sleep((plan.holdSeconds + (isQuiet ? QUIET_EXTRA_SECONDS : 0)) * 1000);
  await fault.end();
  const ended = seconds();
  const unhealthyMembers = await awaitRecovery(cluster);
  await Bun.sleep(AFTER_MS);

  const { figures, calls, errors } = await finish();
  figures.cpuWaitPercent = cpuWaitPercent();
  return {
    figures: { ...figures, ...failureFigures(calls, began, ended), unhealthyMembers },
    errors,
    victims: victims.map((member) => member.name),
    heldSeconds: [began, ended],
  };
}

/** Failures after the fault count too, but against the calls that began during it, so a share can exceed 100 %. */
function failureFigures(calls: Report["calls"], began: number, ended: number) {
  const figures = { recoverySeconds: 0 };
  for (const [kind, times] of Object.entries(calls)) {
    const failed = times.failed.filter((at) => at >= began - 1);
    const made = times.began.filter((at) => at >= began - 1 && at <= ended);
    figures[`${kind}FailedPercent`] = Math.round((100 * failed.length) / made.length);
    const lateSeconds = failed.map((at) => Math.round(at - ended));
    figures.recoverySeconds = Math.max(figures.recoverySeconds, ...lateSeconds);
  }
  return figures;
}

/** Returns a function that tells for what share of the time since this call a member has waited for a free core. */
function watchCpuWait({ members }: ClusterProcesses): () => number {
  const waitedMs = (pid: number | null) =>
    pid === null ? 0 : Number(readFileSync(`/proc/${pid}/schedstat`, "latin1").split(" ")[1]) / 1e6;
  const startMs = performance.now();
  const before = new Map(members.map(({ pid }) => [pid, waitedMs(pid)]));
  return () => {
    const longestMs = Math.max(...members.map(({ pid }) => waitedMs(pid) - (before.get(pid) ?? 0)));
    return Math.round((100 * longestMs) / (performance.now() - startMs));
  };
}

/** Returns the number of members that did not become healthy. */
async function awaitRecovery({ members }: ClusterProcesses): Promise<number> {
  const endMs = performance.now() + RECOVERY_MS_MAX;
  for (;;) {
    const healthy = await Promise.all(members.map((member) => member.isHealthy()));
    const count = healthy.filter((isHealthy) => !isHealthy).length;
    if (count === 0 || performance.now() > endMs) return count;
    await Bun.sleep(500);
  }
}

if (import.meta.main) {
  await Bun.write(Bun.stdout, JSON.stringify(await runCell(JSON.parse(process.argv[2]))));
  process.exit(0);
}
