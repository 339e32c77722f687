// Debian's Patroni, which reads errors of the JSON gateway in the format of etcd 3.4 and 3.5.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";

long.describe("Patroni", () =>
  needs("patroni").describe("while authentication is off", () => {
    let cluster: ClusterProcesses;
    beforeAll(async () => {
      cluster = await ClusterProcesses.start({ command: cairnCommand("server"), size: 1 });
    });
    afterAll(() => cluster.remove());

    test.each([
      ["without", {}],
      ["with", { username: "patroni", password: "secret" }],
    ])("takes, loses and retakes its lock %s a password", async (namespace, credentials) => {
      const host = `127.0.0.1:${cluster.members[0].place.clientPort}`;
      const modules = join(Bun.which("patroni"), "../../lib/python3/dist-packages");
      const settings = JSON.stringify({ host, namespace, ...credentials });
      const cmd = ["/usr/bin/python3", join(import.meta.dir, "patroni-lock.py"), modules, settings];
      const python = Bun.spawn({ cmd, stderr: "pipe", timeout: WAIT_MS });
      const [output, log] = await Promise.all([python.stdout.text(), python.stderr.text()]);
      expect(await python.exited, log).toBe(0);
      expect(output.trim().split("\n"), log).toEqual([
        "first takes the lock",
        "second is rejected",
        "second takes the lock",
        "first takes the lock",
      ]);
    });
  }),
);
