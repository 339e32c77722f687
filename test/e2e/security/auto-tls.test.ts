// Members that make their certificates themselves (--auto-tls, --peer-auto-tls), asked by the real etcdctl.

import { afterAll, expect, test } from "bun:test";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import { referenceProgram } from "../../support/reference.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import {
  newDirectory,
  type Running,
  removeServerDirectories,
  start,
} from "../../support/server-process.ts";

/** What the group and everybody else may do with a file. */
const OTHERS = 0o077;
const running: Running[] = [];

afterAll(async () => {
  for (const member of running) member.signal("SIGKILL");
  await Promise.all(running.map((member) => member.ended));
  removeServerDirectories();
});

async function control(endpoint: string, ...args: string[]) {
  const cmd = [referenceProgram("etcdctl"), `--endpoints=${endpoint}`, ...args];
  return await runProgram({ cmd, cwd: newDirectory(), environment: {}, limitMs: WAIT_MS });
}

needs("etcd").describe("self-signed certificates", () => {
  test(
    "three members talk to each other and to clients",
    async () => {
      const names = ["m1", "m2", "m3"];
      const peers = await Promise.all(
        names.map(async () => `https://127.0.0.1:${await freePort()}`),
      );
      const clients = await Promise.all(
        names.map(async () => `https://127.0.0.1:${await freePort()}`),
      );
      const cluster = names.map((name, at) => `${name}=${peers[at]}`).join();
      const started = names.map((name, at) =>
        start([
          ...["--auto-tls", "--peer-auto-tls", `--name=${name}`, `--initial-cluster=${cluster}`],
          ...[`--listen-peer-urls=${peers[at]}`, `--initial-advertise-peer-urls=${peers[at]}`],
          ...[`--listen-client-urls=${clients[at]}`, `--advertise-client-urls=${clients[at]}`],
        ]),
      );
      running.push(...(await Promise.all(started)));
      // etcdctl overlooks the second flag where no other one speaks of TLS.
      const skip = ["--insecure-transport=false", "--insecure-skip-tls-verify"];
      expect((await control(clients[0]!, ...skip, "put", "a", "b")).stdout).toBe("OK\n");
      expect((await control(clients[2]!, ...skip, "get", "a")).stdout).toBe("a\nb\n");
      const fixtures = join(running[0]!.directory, "m1.etcd", "fixtures", "client");
      const trusting = await control(clients[0]!, `--cacert=${fixtures}/cert.pem`, "get", "a");
      expect(trusting.stdout).toBe("a\nb\n");
      expect((await control(clients[0]!, "--command-timeout=1s", "get", "a")).code).toBe(1);
      const { directory } = running[0]!;
      const paths = readdirSync(directory, { recursive: true, encoding: "utf8" });
      const shared = paths.filter((path) => {
        const stat = statSync(join(directory, path), { throwIfNoEntry: false });
        return stat !== undefined && (stat.mode & OTHERS) !== 0;
      });
      expect(paths).toContain("m1.etcd/fixtures/peer/key.pem");
      expect(shared).toEqual([]);
    },
    TEST_MS,
  );
});
