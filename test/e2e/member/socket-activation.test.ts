// A socket that a supervisor has opened outlasts the restarts of a member within its process.

import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { quickCluster } from "../../support/cluster/cluster-processes.ts";
import { freePort } from "../../support/cluster/ports.ts";
import { long } from "../../support/marks.ts";
import { Scene } from "./phases/phases.ts";

/** Opens a port and a socket file as descriptors 3 and 4, and becomes the member. */
const SUPERVISOR = `
import os, socket, sys
port, path, *command = sys.argv[1:]
sockets = [socket.create_server(("127.0.0.1", int(port))), socket.create_server(path, family=socket.AF_UNIX)]
for each in sockets: each.set_inheritable(True)
os.environ.update(LISTEN_FDS="2", LISTEN_PID=str(os.getpid()))
os.execvp(command[0], command)`;

const RESTARTS = {
  async "a repair"(scene) {
    await scene.put("filler", "v".repeat(40_000), 40);
    await scene.cluster.settle();
    scene.corrupt("balance");
    await scene.waitForLog("replaced the corrupt database");
  },

  async "a quorum recovery"({ cluster, member, others }) {
    await cluster.settle();
    await others[0].kill();
    const command = [
      ...cairnCommand("util"),
      "recover-quorum",
      `--data-dir=${member.dataDirectory}`,
    ];
    // The command fails until the member knows that it has no leader.
    await cluster.wait("the recovery", async () => {
      const { exitCode } = await Bun.$`${command} --yes`.quiet().nothrow();
      return exitCode === 0;
    });
  },
};

for (const [name, restart] of Object.entries(RESTARTS)) {
  long.test.concurrent(
    `the same process serves its supervisor's sockets after ${name}`,
    async () => {
      await using scene = new Scene(await freePort());
      await scene.prepare(2, quickCluster);
      const { cluster, member } = scene;
      const [url, unix] = [`http://${member.endpoint}`, join(cluster.directory, "socket")];
      const port = String(member.place.clientPort);
      member.command = ["python3", "-c", SUPERVISOR, port, unix, ...member.command];
      await scene.startAll("--scrub-interval=100ms", `--listen-client-urls=${url},unix://${unix}`);
      const value = "balance=1000".padStart(20_000);
      await scene.put("account", value);
      await restart(scene);
      for (const options of [{}, { unix }]) {
        // Only a response is retried, because no connection may be refused.
        await cluster.wait("a read", async () => {
          const response = await fetch(`${url}/kv/account0`, { ...options, keepalive: false });
          return (await response.text()) === value;
        });
      }
      await member.terminate();
      expect(existsSync(unix)).toBe(true);
    },
  );
}
