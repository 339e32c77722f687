// Troubles planted into a running cluster and into the files of a member of it: `cairn ctl doctor` finds each.

import { expect } from "bun:test";
import { chmodSync, mkdirSync, openSync, truncateSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { serverCommand } from "../../support/reference-etcd.ts";
import { type Ended, runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";

const NOSPACE = 1;

interface Found {
  readonly check: string;
  readonly severity: string;
  readonly what: string;
  readonly remedy: string;
}

interface Overview {
  readonly isWell: boolean;
  readonly findings: readonly { readonly text: string }[];
}

function cairn(role: "ctl" | "util", ...args: string[]): Promise<Ended> {
  const cmd = [...cairnCommand(role), ...args];
  return runProgram({ cmd, environment: {}, limitMs: WAIT_MS });
}

async function doctor(...args: string[]): Promise<{ code: number | null; findings: Found[] }> {
  const { code, stdout, stderr } = await cairn("ctl", "doctor", "-w", "json", ...args);
  if (stdout === "") throw new Error(stderr);
  return { code, findings: JSON.parse(stdout).findings };
}

long.test.concurrent(
  "the doctor finds what was planted, and names what mends it",
  async () => {
    const flags = ["--unsafe-no-fsync", "--quota-backend-bytes=4000000"];
    await using cluster = await ClusterProcesses.start({
      command: serverCommand("cairn"),
      size: 3,
      flags,
    });
    const [first, , third] = cluster.members;
    const endpoint = `--endpoints=${first!.endpoint}`;
    const value = "v".repeat(500_000);
    for (let i = 0; i < 7; i++) {
      await cluster.ask(method("KV", "Put"), { key: `/registry/events/${i}`, value });
    }
    const learner = { peerURLs: ["http://127.0.0.1:1"], isLearner: true };
    await cluster.ask(method("Cluster", "MemberAdd"), learner);
    const { memberId } = (await third!.status())!;
    const alarm = { action: 1, memberID: memberId, alarm: NOSPACE };
    await cluster.ask(method("Maintenance", "Alarm"), alarm);
    await third!.terminate();

    const { code, findings } = await doctor(endpoint);
    expect(code).toBe(1);
    const texts = findings.map(({ check, what }) => `${check}: ${what}`);
    for (const text of [
      /^members: .* has never started/,
      /^members: m3 does not respond/,
      /^quorum: 2 of 3 voting members respond/,
      /^alarms: .* m3 has exceeded its space quota/,
      /^space: m[12] uses 8\d% .*also scarce on m[12]\..*: \/registry\/events\/ 3\.\d MB/,
      /^settings: m1 .*power failure/,
    ]) {
      expect(texts).toContainEqual(expect.stringMatching(text));
    }
    let overview: Overview;
    // The overview waits only briefly for each peer, so on a busy machine it may lack m2 at first.
    await until(async () => {
      overview = await (await fetch(`http://${first!.endpoint}/cluster`)).json();
      return overview.findings.some(({ text }) => text.includes("also scarce on"));
    });
    const { isWell, findings: seen } = overview;
    expect(isWell).toBe(false);
    // A member finds the same as the doctor, who also waits for the one that is away.
    const comparable = (found: readonly string[]) =>
      found
        // On a busy machine, round trips are slow and differ from one request to the next.
        .filter((text) => !text.includes("round-trip time"))
        .map((text) => text.replace(/(does not respond) .*/, "$1"))
        .sort();
    expect(comparable(seen.map(({ text }) => text))).toEqual(
      comparable(findings.map(({ what }) => what)),
    );

    const directory = third!.dataDirectory;
    const snapshots = join(directory, "member", "snap");
    expect(await doctor(`--data-dir=${directory}`)).toMatchObject({ findings: [] });
    chmodSync(directory, 0o755);
    writeFileSync(join(snapshots, "0000000000000001-0000000000000005.snap.broken"), "");
    damage(join(snapshots, "db"));
    const files = await doctor(`--data-dir=${directory}`);
    expect(files.code).toBe(1);
    expect(files.findings.map(({ check }) => check)).toEqual([
      "damage",
      "snapshots",
      "permissions",
    ]);
    const running = await doctor(`--data-dir=${first!.dataDirectory}`);
    expect(running.findings[0]).toMatchObject({ what: expect.stringContaining("is in use") });
  },
  TEST_MS,
);

long.test.concurrent(
  "the doctor and the console report members that lack the archive",
  async () => {
    const command = serverCommand("cairn");
    await using cluster = await ClusterProcesses.start({ command, size: 3 });
    const [first, , third] = cluster.members;
    await third!.terminate();
    const archive = join(cluster.directory, "archive");
    mkdirSync(archive);
    third!.spawn([...cluster.flagsOf("existing"), `--archive=file://${archive}`]);
    await cluster.waitHealthy();

    const what = expect.stringContaining("configured on m3, but not on m");
    const { code, findings } = await doctor(`--endpoints=${first!.endpoint}`);
    expect(code).toBe(1);
    expect(findings).toContainEqual(expect.objectContaining({ severity: "fault", what }));
    const overview = (await (await fetch(`http://${first!.endpoint}/cluster`)).json()) as Overview;
    expect(overview.findings.map(({ text }) => text)).toContainEqual(what);
  },
  TEST_MS,
);

/** Overwrites the pages behind the first two, and cuts the last ones off. */
function damage(path: string): void {
  const file = openSync(path, "r+");
  writeSync(file, new Uint8Array(4096 * 8).fill(7), 0, 4096 * 8, 4096 * 2);
  truncateSync(path, 4096 * 10);
}
