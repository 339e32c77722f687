// The doctor names the reason why a member stays out of its cluster, and its advice brings the member back.
import { afterAll, expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { freePort } from "../../support/cluster/ports.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";

let cluster: ClusterProcesses;
afterAll(() => cluster?.remove());

const page = (path: string) => fetch(`http://${cluster.members[0].endpoint}${path}`);

function ctl(...words: string[]) {
  const cmd = [...cairnCommand("ctl"), `--endpoints=${cluster.members[0].endpoint}`, ...words];
  return runProgram({ cmd, cwd: cluster.directory, environment: {}, limitMs: WAIT_MS });
}

/** Waits until the console's overview has the finding, and returns its remedy. */
async function remedyFor(text: string): Promise<string> {
  let finding;
  await until(async () => {
    const { findings } = await (await page("/cluster")).json();
    finding = findings.find((each) => each.text.includes(text));
    return finding !== undefined;
  });
  return finding.remedy;
}

long.test(
  "the doctor finds another program, a wrong join secret and a changed peer URL",
  async () => {
    cluster = await ClusterProcesses.start({ command: cairnCommand("server"), size: 3 });
    const [first, second, third] = cluster.members;
    expect(await (await page("/metrics")).text()).toMatch(/^cairn_disk_free_bytes [1-9]/m);
    await third.terminate();
    const other = Bun.serve({
      hostname: "127.0.0.1",
      port: third.place.peerPort,
      fetch: () => new Response("welcome"),
    });
    expect(await remedyFor("not a cairn member").finally(() => other.stop(true))).toContain(
      "its port",
    );

    const secretFile = join(cluster.directory, "secret");
    writeFileSync(secretFile, "0123456789abcdef");
    third.spawn([
      ...cluster.flagsOf("existing"),
      "--self-managed",
      `--join-secret-file=${secretFile}`,
    ]);
    expect(await remedyFor("requires a join secret")).toContain("same secret");
    await third.kill();

    const move = async (member, ...flags: string[]): Promise<void> => {
      const port = await freePort();
      Object.assign(member.place, { peerPort: port, advertisedPort: port });
      member.spawn([...cluster.flagsOf("existing"), ...flags]);
    };
    await move(third);
    const remedy = await remedyFor(`m3: it advertises ${third.advertisedPeerUrl}`);
    const { stdout } = await ctl("doctor");
    expect(stdout).toContain(remedy);
    expect(stdout).not.toContain("member replace");
    const command = remedy.split("cairn ctl ")[1].replaceAll("'", "");
    expect(readFileSync(third.logPath, "utf8")).toContain(command);
    expect((await ctl(...command.split(" "))).code).toBe(0);
    await cluster.waitHealthy();
    await until(async () => (await (await page("/status")).json()).peerProblems.length === 0);

    // A sole survivor has no peer that could notice its new URL.
    await Promise.all([first.kill(), second.kill(), third.kill()]);
    await move(first, "--force-new-cluster");
    await cluster.waitHealthy([first]);
    expect(await remedyFor("unable to connect to m1")).toContain(first.advertisedPeerUrl);
  },
);
