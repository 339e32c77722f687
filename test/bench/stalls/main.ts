/**
 * Measures how long the most expensive legal requests delay a small serializable read, and how much
 * memory they take, beside etcd (Linux only):
 *
 *   bun test/bench/stalls/main.ts [--sizes 100000:256M,1000000:512M] [--only TEXT] [--no-etcd]
 *
 * A size is a number of keys and cairn's memory limit for it. Each case gets a member that has just
 * started on a copy of the same store. cairn runs in a control group with that limit, or under a
 * watchdog if no group can be made. etcd has no limit of its own, and is killed at 4 GiB.
 *
 * The exit status is 1 if cairn delayed a read by more than 50 ms of CPU time, including garbage
 * collection, or passed its memory limit.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { parseByteSize } from "../../../src/base/parse-byte-size.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ControlGroup } from "../../support/control-group.ts";
import { referenceProgram } from "../../support/reference.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { askAll } from "../scale/ask-all.ts";
import { putRequests } from "../scale/requests.ts";
import { type ScaledMember, startScaled } from "../scale/scaled-member.ts";
import { CASES, type StallCase } from "./cases.ts";

/** cairn's own slices take 2 ms. The rest is for the garbage collector, whose pauses cannot be split. */
const STALL_MS_MAX = 50;
const ETCD_BYTES_MAX = 4 * 2 ** 30;
const VALUE_BYTES = 100;
/** The probe continues for this long after the response, because commits and collections follow. */
const AFTERMATH_MS = 1000;
const WATCHDOG_MS = 5;

interface Program {
  readonly name: "cairn" | "etcd";
  readonly command: readonly string[];
  readonly limitBytes: number;
  readonly group: ControlGroup | null;
}

const { values: flags } = parseArgs({
  options: {
    sizes: { type: "string", default: "100000:256M,1000000:512M" },
    only: { type: "string", default: "" },
    "no-etcd": { type: "boolean", default: false },
  },
});
const directory = mkdtempSync(join(tmpdir(), "cairn-stalls-"));
try {
  for (const size of flags.sizes.split(",")) await compare(...size.split(":"));
} finally {
  rmSync(directory, { recursive: true, force: true });
}

async function compare(keysText: string, limit: string): Promise<void> {
  const keys = Number(keysText);
  const limitBytes = parseByteSize(limit);
  const group = tryControlGroup(limitBytes);
  const command = [...(group?.join ?? []), ...cairnCommand("server"), `--memory-limit=${limit}`];
  const programs: Program[] = [{ name: "cairn", command, limitBytes, group }];
  if (!flags["no-etcd"]) {
    const etcd = [referenceProgram("etcd")];
    programs.push({ name: "etcd", command: etcd, limitBytes: ETCD_BYTES_MAX, group: null });
  }
  try {
    for (const program of programs) await fill(program, keys);
    const enforcer = group === null ? "a watchdog" : "a control group";
    console.log(`\n${keys} keys; cairn is limited to ${limit} by ${enforcer}.\n`);
    console.log(
      "| request | CPU ms | wait ms | peak MiB | result | etcd: wait ms | peak MiB | result |",
    );
    console.log("|---|--:|--:|--:|---|--:|--:|---|");
    for (const stallCase of CASES.filter(({ name }) => name.match(flags.only))) {
      const cells = [stallCase.name];
      for (const program of programs) cells.push(...(await measure(program, keys, stallCase)));
      console.log(`| ${cells.join(" | ")} |`);
    }
  } finally {
    group?.remove();
  }
}

function tryControlGroup(limitBytes: number): ControlGroup | null {
  try {
    return new ControlGroup(limitBytes);
  } catch {
    return null;
  }
}

async function start({ command }: Program, place: string): Promise<ScaledMember> {
  return startScaled(command, place, { client: await freePort(), peer: await freePort() });
}

async function fill(program: Program, keys: number): Promise<void> {
  const place = mkdtempSync(join(directory, "fill-"));
  // The limit applies to the cases, so that this load need not be retried.
  const command = program.name === "cairn" ? cairnCommand("server") : program.command;
  const member = await start({ ...program, command }, place);
  const options = { connections: 2, calls: 8, answersPerStream: 0 };
  (await askAll(member.port, "KV/Txn", putRequests(keys, VALUE_BYTES, 100), options)).close();
  await member.stop();
  rmSync(join(directory, program.name), { recursive: true, force: true });
  cpSync(place, join(directory, program.name), { recursive: true });
  rmSync(place, { recursive: true });
}

async function measure(program: Program, keys: number, stallCase: StallCase): Promise<string[]> {
  if (program.name === "etcd" && stallCase.isCairnOnly) return ["", "", "no such route"];
  const place = join(directory, "case");
  cpSync(join(directory, program.name), place, { recursive: true });
  const member = await start(program, place);
  const url = `http://127.0.0.1:${member.port}`;
  const settings = { initialWindowSize: 1 << 24 };
  const session = connect(url, { settings, maxSessionMemory: 1000 }).on("error", () => {});
  session.on("connect", () => session.setLocalWindowSize(1 << 26));
  let peakBytes = 0;
  const watchdog = setInterval(() => {
    peakBytes = Math.max(peakBytes, peakOf(member.pid));
    if (program.group === null && peakBytes > program.limitBytes) void member.kill();
  }, WATCHDOG_MS);
  try {
    await stallCase.prepare?.({ session, url, keys });
    const stopProbe = await startProbe(member);
    writeFileSync(`/proc/${member.pid}/clear_refs`, "5");
    peakBytes = 0;
    const { error } = await stallCase.run({ session, url, keys });
    await Bun.sleep(AFTERMATH_MS);
    const { cpuMs, wallMs, error: probeError } = await stopProbe();
    const isAlive = peakOf(member.pid) > 0;
    const cells = [wallMs, peakBytes / 2 ** 20].map((number) => number.toFixed(0));
    cells.push(isAlive ? (probeError ?? resultOf(error)) : "killed");
    if (program.name === "etcd") return cells;
    const isOver = cpuMs > STALL_MS_MAX || peakBytes > program.limitBytes;
    if (!isAlive || probeError !== null || isOver) process.exitCode = 1;
    return [cpuMs.toFixed(0), ...cells];
  } finally {
    clearInterval(watchdog);
    session.destroy();
    await member.kill();
    rmSync(place, { recursive: true });
  }
}

/** Returns the peak of the resident memory, or 0 if the process has exited. */
function peakOf(pid: number): number {
  try {
    return Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))[1]) * 1024;
  } catch {
    return 0;
  }
}

function resultOf(error: string | null): string {
  if (error === null) return "ok";
  if (error.includes("was applied")) return "applied, response rejected";
  if (/larger than|too many requests|status 4|status 503/.test(error)) return "rejected";
  return error.replace(/^etcdserver: /, "");
}

/** Starts the probe, and returns a function that stops it and returns its longest waits. */
async function startProbe({ port, pid }: ScaledMember) {
  const cmd = [process.execPath, join(import.meta.dir, "probe.ts"), String(port), String(pid)];
  const probe = Bun.spawn({ cmd, stdin: "pipe", stdout: "pipe" });
  const output = probe.stdout.getReader();
  await output.read();
  return async (): Promise<{ cpuMs: number; wallMs: number; error: string | null }> => {
    await probe.stdin.end();
    return JSON.parse(new TextDecoder().decode((await output.read()).value));
  };
}
