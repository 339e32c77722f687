// Runs the scenarios with the built library on Node, Bun and Deno, against cairn and a real etcd. CAIRN_CLIENT_RUNS
// chooses others, such as "bun-cairn-tls,node-etcd-fetch". The remaining combinations run only the sequences of faults.
import { afterAll, expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeLibrary } from "../../../build/client/main.ts";
import { Cluster, writeCertificates } from "../../bench/compare/cluster.ts";
import { long, needs } from "../../support/marks.ts";
import type { MemberKind } from "../../support/reference-etcd.ts";
import { serveFaults } from "./serve-faults.ts";

const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  bun: [process.execPath],
  node: ["node"],
  deno: ["deno", "run", "--allow-all"],
};
const FULL_RUNS = ["node-cairn-tls", "bun-etcd", "deno-cairn", "node-cairn-fetch"];
const FAULT_RUNS = ["node-etcd", "bun-cairn", "deno-etcd"];
const requested = process.env.CAIRN_CLIENT_RUNS?.split(",");
const chosen = requested ?? [...FULL_RUNS, ...FAULT_RUNS];

const directory = mkdtempSync(join(tmpdir(), "cairn-client-"));

long.beforeAll(async () => {
  await writeLibrary("client", directory);
  await Bun.build({
    entrypoints: [join(import.meta.dir, "scenarios.ts")],
    outdir: directory,
    naming: "scenarios.mjs",
    target: "node",
    plugins: [
      {
        name: "built client",
        setup(build) {
          const path = "./client.js";
          build.onResolve({ filter: /client\/public\/index\.ts$/ }, () => ({
            path,
            external: true,
          }));
        },
      },
    ],
  });
});
afterAll(() => rmSync(directory, { recursive: true }));

long.describe("cairn-kv/client", () => {
  for (const run of chosen) {
    const [runtime, kind, transport] = run.split("-") as [string, MemberKind, string?];
    const command = COMMANDS[runtime]!;
    const servers = kind === "etcd" ? ["etcd"] : [];
    needs(command[0]!, ...servers).test.concurrent(run, async () => {
      const own = join(directory, run);
      const certificates = transport === "tls" ? await writeCertificates(own) : null;
      // The scenarios need leases of two seconds and freeze leaders, so the election timeout stays at one second.
      const cluster = await Cluster.start(kind, 3, own, certificates);
      await using faults = serveFaults(cluster);
      const { urls } = cluster;
      const argument = JSON.stringify({
        urls,
        faultsUrl: faults.url,
        kind,
        ca: certificates?.ca,
        transport,
      });
      const only = requested === undefined && FAULT_RUNS.includes(run) ? "two faults" : "";
      const program = Bun.spawn([...command, join(directory, "scenarios.mjs"), argument, only], {
        stderr: "inherit",
      });
      const output = await new Response(program.stdout).text();
      await cluster.stop();
      console.log(output);
      expect(output).toContain("ok: two faults");
      expect(output).not.toContain("FAILED");
      expect(await program.exited).toBe(0);
    });
  }
});
