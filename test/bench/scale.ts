/**
 * Run by hand: how one member grows. `bun test/bench/scale.ts --keys 1M,3M,10M
 * --watchers 10k,100k,1M --leases 1k,10k,100k [--program "COMMAND"] [--dir PATH]`, with any of the sizes.
 * Each size gets a member of its own, whose data are deleted afterwards. A row of a Markdown table
 * tells how fast it was filled, its memory, how long 500 puts a second take beside it, and how long
 * a start takes after a clean end and after kill -9 in the middle of heavy writes.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { cairnCommand } from "../support/cairn-command.ts";
import { freePort } from "../support/reference-etcd.ts";
import { askAll } from "./scale/ask-all.ts";
import { grantRequests, putRequests, watchRequests } from "./scale/requests.ts";
import { type ScaledMember, startScaled } from "./scale/scaled-member.ts";

const SMALL_VALUE_BYTES = 16;
const PUTS_PER_TXN = 100;
const WATCHERS_PER_STREAM = 10_000;
const CONNECTIONS = 4;
const UNARY = { connections: CONNECTIONS, calls: 64, answersPerStream: 0 };
/** How long the heavy writes take in whose middle the member is killed. */
const HEAVY_MS = 5000;
const QUIET_MS = 5000;
const UNITS: Readonly<Record<string, number>> = { "": 1, k: 1e3, M: 1e6 };

interface Filled {
  /** Keeps streams open until the measurements are over. */
  close(): void;
}

type Fill = (member: ScaledMember, count: number) => Promise<Filled>;

async function fillKeys(
  member: ScaledMember,
  count: number,
  valueBytes: number,
  putsPerTxn: number,
): Promise<Filled> {
  const requests = putRequests(count, valueBytes, putsPerTxn);
  return await askAll(member.port, "KV/Txn", requests, UNARY);
}

const FILLS: Readonly<Record<string, Fill>> = {
  keys: (member, count) => fillKeys(member, count, SMALL_VALUE_BYTES, PUTS_PER_TXN),
  watchers: (member, count) => {
    const answersPerStream = Math.min(count, WATCHERS_PER_STREAM);
    const calls = Math.floor(count / answersPerStream);
    const requests = watchRequests(calls * answersPerStream, answersPerStream);
    const options = { connections: CONNECTIONS, calls, answersPerStream };
    return askAll(member.port, "Watch/Watch", requests, options);
  },
  leases: (member, count) => askAll(member.port, "Lease/LeaseGrant", grantRequests(count), UNARY),
};

const { values } = parseArgs({
  options: {
    keys: { type: "string" },
    watchers: { type: "string" },
    leases: { type: "string" },
    program: { type: "string" },
    dir: { type: "string", default: tmpdir() },
  },
});
const program = values.program === undefined ? cairnCommand("server") : values.program.split(" ");
const columns = ["size", "filled in", "CPU for each", "RSS", "5 s later", "put p50", "p99"];
columns.push("clean start", "RSS", "start after kill -9");
console.log(`| ${columns.join(" | ")} |\n|${"---|".repeat(columns.length)}`);
for (const what of ["keys", "watchers", "leases"] as const) {
  for (const size of values[what]?.split(",") ?? []) await measure(what, size);
}
process.exit(0);

async function measure(what: string, size: string): Promise<void> {
  const [, digits, unit] = /^([0-9.]+)([kM]?)$/.exec(size) ?? [];
  if (digits === undefined) throw new Error(`${size} is no size, such as 100k or 3M`);
  const count = Number(digits) * UNITS[unit!]!;
  const directory = mkdtempSync(join(values.dir, "cairn-scale-"));
  const ports = { client: await freePort(), peer: await freePort() };
  try {
    let member = await startScaled(program, directory, ports);
    const [startMs, startCpuMs] = [performance.now(), member.cpuMs()];
    const filled = await FILLS[what]!(member, count);
    const seconds = (performance.now() - startMs) / 1000;
    const cpuUs = ((member.cpuMs() - startCpuMs) * 1000) / count;
    const cells = [`${size} ${what}`, `${seconds.toFixed(1)} s`, `${cpuUs.toFixed(1)} us`];
    cells.push(member.residentMb());
    await Bun.sleep(QUIET_MS);
    cells.push(member.residentMb());
    const { p50, p99 } = await member.putsBeside();
    cells.push(`${p50.toFixed(1)} ms`, `${p99.toFixed(1)} ms`);
    filled.close();
    await member.stop();
    member = await startScaled(program, directory, ports);
    cells.push(startOf(member), member.residentMb());
    if (what === "keys") await checkKeyCount(member, count);
    const load = member.heavyPuts();
    await Bun.sleep(HEAVY_MS);
    await member.kill();
    load.kill();
    member = await startScaled(program, directory, ports);
    cells.push(startOf(member));
    await member.kill();
    console.log(`| ${cells.join(" | ")} |`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Fails if the member has fewer keys than were written, which would make its start look fast. */
async function checkKeyCount({ port }: ScaledMember, written: number): Promise<void> {
  const body = JSON.stringify({ key: "AA==", range_end: "AA==", count_only: true });
  const response = await fetch(`http://127.0.0.1:${port}/v3/kv/range`, { method: "POST", body });
  const { count = 0 } = await response.json();
  if (Number(count) < written) throw new Error(`the member has ${count} of ${written} keys`);
}

/** On a busy machine only the processor time says something. */
function startOf(member: ScaledMember): string {
  return `${member.startMs.toFixed(0)} ms (${member.cpuMs()} of CPU)`;
}
