// Tests that must not be able to reach any other host, such as those that run the credential libraries of the clouds.

import { describe, expect } from "bun:test";
import { networkInterfaces } from "node:os";
import { TEST_MS } from "./limits.ts";
import { long } from "./marks.ts";
import { NO_METADATA_SERVICES } from "./no-metadata-services.ts";

const UNSHARE = ["unshare", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]), "--net"];
export const ENTER = [...UNSHARE, "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];

function canIsolate() {
  return Bun.which("unshare") !== null && Bun.spawnSync([...ENTER, "true"]).exitCode === 0;
}

/**
 * Runs a group of tests in a network namespace that has only loopback. The group counts as one long test, which runs its
 * file again inside the namespace. It is skipped where no namespace can be created.
 */
export function describeOnLoopback(file, name, body) {
  if (process.env.CAIRN_LOOPBACK_ONLY === "1") {
    expect(Object.keys(networkInterfaces())).toEqual(["lo"]);
    describe(name, body);
  } else {
    long.needs({ "a network namespace": canIsolate() }).test.concurrent(name, async () => {
      const child = Bun.spawn({
        cmd: [...ENTER, process.execPath, "test", `--timeout=${TEST_MS}`, file, "-t", name],
        env: { ...process.env, ...NO_METADATA_SERVICES, CAIRN_LOOPBACK_ONLY: "1" },
        stdout: "ignore",
        stderr: "pipe",
      });
      const output = await new Response(child.stderr).text();
      expect(await child.exited, output).toBe(0);
      expect(output).toMatch(/^ *[1-9]\d* pass$/m);
    });
  }
}
