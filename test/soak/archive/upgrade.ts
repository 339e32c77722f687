// Upgrades members that archive from an earlier release, and rolls them back, while a client writes. Afterwards the
// archive must have one timeline that both versions can verify, and a restore must have every acknowledged write.
//
//   bun test/soak/archive/upgrade.ts --from VERSION
//
// VERSION is an executable, or a commit that is built from the history.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { kvMethods } from "../../support/cluster/kv-wire.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { releasedProgram } from "../../support/released-program.ts";
import { runProgram } from "../../support/run-program.ts";
import {
  memberFlags,
  newDirectory,
  removeServerDirectories,
  start,
} from "../../support/server-process.ts";
import { until } from "../../support/until.ts";

const WRITE_PAUSE_MS = 25;
/** Writes in each step, which take longer than the archive's interval. */
const STEP_WRITES = 50;

const { values } = parseArgs({ options: { from: { type: "string" } } });
if (values.from === undefined) throw new Error("--from VERSION is required");
const program = existsSync(values.from) ? values.from : releasedProgram(values.from);
if (program === null) throw new Error(`${values.from} is neither a file nor a commit`);
const VERSIONS = { old: (role: string) => [program, role], new: cairnCommand };
type Version = keyof typeof VERSIONS;

let isGood = true;
function tell(what: string, problem: string | null): void {
  if (problem !== null) isGood = false;
  console.log(problem === null ? `ok   ${what}` : `FAIL ${what}: ${problem}`);
}

/** Writes each key once, to the running members in turn. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(members: readonly ClusterMember[]) {
    this.#running = this.#run(members);
  }

  async step(): Promise<void> {
    const count = this.acknowledged.length + STEP_WRITES;
    await until(() => this.acknowledged.length >= count);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(members: readonly ClusterMember[]): Promise<void> {
    for (let i = 0; !this.#isStopped; i++) {
      const { client } = members[i % members.length]!;
      const key = `key${i}`;
      const outcome = await client.unary(kvMethods.put, { key }, { timeoutMilliseconds: 3000 });
      if ("ok" in outcome) this.acknowledged.push(key);
      await Bun.sleep(WRITE_PAUSE_MS);
    }
  }
}

async function restoredKeys(dataDirectory: string): Promise<Set<string>> {
  const flags = await memberFlags();
  const url = flags.find((flag) => flag.startsWith("--listen-client"))!.split("=")[1]!;
  const member = await start([`--data-dir=${dataDirectory}`, ...flags]);
  try {
    const body = JSON.stringify({ key: btoa("key"), range_end: btoa("kez"), keys_only: true });
    const response = await fetch(`${url}/v3/kv/range`, { method: "POST", body });
    const { kvs = [] } = await response.json();
    return new Set(kvs.map(({ key }) => atob(key)));
  } finally {
    member.signal("SIGKILL");
    await member.ended;
  }
}

async function checkArchive(name: string, directory: string, keys: readonly string[]) {
  const timelines = readdirSync(join(directory, "timelines"));
  tell(`${name}: one timeline`, timelines.length === 1 ? null : timelines.join(", "));
  const url = `file://${directory}`;
  for (const [version, command] of Object.entries(VERSIONS)) {
    const run = async (what: string, cmd: string[]): Promise<boolean> => {
      const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
      tell(`${name}: the ${version} version ${what}`, code === 0 ? null : stdout + stderr);
      return code === 0;
    };
    await run("verifies", [...command("archive"), "verify", url]);
    const data = join(newDirectory(), "data");
    const restore = [...command("util"), "restore", `--from=${url}`, `--data-dir=${data}`];
    if (!(await run("restores", restore))) continue;
    const restored = await restoredKeys(data);
    const missing = keys.filter((key) => !restored.has(key));
    const problem = missing.length === 0 ? null : `missing: ${missing.join(" ")}`;
    tell(`${name}: that restore has all ${keys.length} acknowledged writes`, problem);
  }
}

async function moveLeader(cluster: ClusterProcesses, to: ClusterMember): Promise<void> {
  await cluster.wait(`the leadership of ${to.name}`, async () => {
    const leader = await cluster.waitForLeader();
    const targetID = (await to.status())?.memberId;
    if (leader === to) return true;
    await leader.client.unary(method("Maintenance", "MoveLeader"), { targetID });
    return false;
  });
}

/** Each step replaces one member, and then lets every member lead and archive for a while. */
async function run(name: string, size: number, flags: string[], steps: [number, Version][]) {
  const directory = join(newDirectory(), "archive");
  const all = [`--archive=file://${directory}`, ...flags];
  const command = VERSIONS.old("server");
  const cluster = await ClusterProcesses.start({ command, size, flags: all });
  const writer = new Writer(cluster.members);
  const stop = async (member: ClusterMember): Promise<void> => {
    await member.terminate();
    const { code, signal } = member.ended!;
    if (code !== 0 && signal !== "SIGTERM") tell(`${name}: a clean stop`, member.logTail());
  };
  try {
    await writer.step();
    for (const [at, version] of steps) {
      const member = cluster.members[at]!;
      await stop(member);
      member.command = VERSIONS[version]("server");
      member.spawn(cluster.flagsOf(size === 1 ? "new" : "existing"));
      await cluster.waitHealthy();
      for (const leader of cluster.members) {
        await moveLeader(cluster, leader);
        await writer.step();
      }
    }
    await writer.stop();
    for (const member of cluster.members) await stop(member);
    await checkArchive(name, directory, writer.acknowledged);
    const lines = cluster.members.flatMap((member) => member.log().split("\n"));
    const complaints = lines.filter((line) => /"(warn|error)".*"msg":"[^"]*archiv/.test(line));
    for (const line of complaints) console.log(`note ${name}: ${line}`);
  } catch (error) {
    tell(name, String(error));
  } finally {
    await writer.stop();
    await cluster.remove();
  }
}

await run(
  "three members",
  3,
  [],
  [
    [0, "new"],
    [1, "new"],
    [2, "new"],
    [1, "old"],
  ],
);
for (const flags of [[], ["--archive-sync"], ["--in-memory"], ["--in-memory", "--archive-sync"]]) {
  await run(["one member", ...flags].join(" "), 1, flags, [
    [0, "new"],
    [0, "old"],
    [0, "new"],
  ]);
}
removeServerDirectories();
process.exit(isGood ? 0 : 1);
