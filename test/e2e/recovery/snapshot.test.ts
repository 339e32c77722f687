// A snapshot that the real etcdctl takes from cairn: the real etcdutl finds it whole, restores it, and a
// real etcd started on the result serves the same keys, history and leases.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { GrpcClient, method } from "../../conformance/differential/grpc-client.ts";
import { okOf } from "../../conformance/differential/side.ts";
import { fill, filledRevisions as revisions, visible } from "../../support/filled-store.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { referenceProgram } from "../../support/reference.ts";
import { freePort, type Member, startMember } from "../../support/reference-etcd.ts";

function run(program: "etcdctl" | "etcdutl", ...args: string[]): string {
  const done = Bun.spawnSync([referenceProgram(program), ...args], {
    env: { PATH: process.env.PATH ?? "" },
  });
  if (done.exitCode !== 0) throw new Error(`${program} ${args.join(" ")}: ${done.stderr}`);
  return done.stdout.toString();
}

long.needs("etcd").describe("snapshot from cairn to etcd", () => {
  let directory = "";
  const members: Member[] = [];
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "cairn-snapshot-"));
  });
  afterAll(async () => {
    await Promise.all(members.map((member) => member.remove()));
    rmSync(directory, { recursive: true, force: true });
  });

  describe("restored", () => {
    test(
      "etcdutl finds it whole, etcd serves the same",
      async () => {
        const source = await startMember({ kind: "cairn" });
        members.push(source);
        const client = new GrpcClient(source.endpoint);
        await fill(client);
        const expected = await visible(client, revisions);
        client.close();

        const file = join(directory, "snapshot.db");
        const saved = run("etcdctl", `--endpoints=${source.endpoint}`, "snapshot", "save", file);
        expect(saved).toBe(`Snapshot saved at ${file}\n`);
        expect(statSync(file).size % 512).toBe(32);
        const status = JSON.parse(run("etcdutl", "snapshot", "status", file, "-w", "json"));
        expect(status.revision).toBe(303);

        const data = join(directory, "data");
        const ports = { client: await freePort(), peer: await freePort() };
        run(
          "etcdutl",
          ...["snapshot", "restore", file, "--data-dir", data, "--name", "m1"],
          ...["--initial-cluster", `m1=http://127.0.0.1:${ports.peer}`],
          ...["--initial-advertise-peer-urls", `http://127.0.0.1:${ports.peer}`],
        );
        const restored = await startMember({ kind: "etcd", directory, ports });
        members.push(restored);
        const second = new GrpcClient(restored.endpoint);
        expect(await visible(second, revisions)).toEqual(expected);
        okOf(await second.unary(method("KV", "Put"), { key: "new", value: "written by etcd" }));
        second.close();
      },
      TEST_MS,
    );
  });
});
