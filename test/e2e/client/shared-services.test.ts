// Programs and commands on real implementations of object stores: Azure's emulator, and MinIO with lifecycle rules.
import { afterAll, beforeAll, expect } from "bun:test";
import { rmSync } from "node:fs";
import { cairnCommand } from "../../support/cairn-command.ts";
import { DrivenProgram } from "../../support/driven-program.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { describeOnLoopback } from "../../support/loopback-only.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { createProject } from "../../support/user-project.ts";
import { startAzurite } from "../archive/azurite.ts";
import { BUCKET, createVersionedBucket, setLifecycleRule, startS3 } from "../archive/s3-server.ts";

const RECOMMENDED_RULE =
  "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>" +
  "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
const WARNING = /a lifecycle rule of the bucket will delete .*rule-id="tidy"/g;

/** Starts a server for the enclosing group, and returns functions that use it. */
function useServer(start) {
  let [project, server] = [null, null];
  beforeAll(async () => {
    project = await createProject();
    server = await start();
  });
  afterAll(async () => {
    await server?.stop();
    rmSync(project, { recursive: true });
  });
  return {
    server: () => server,
    open: (location, shared) =>
      new DrivenProgram(project, server.environment).open(location, { shared, timeout: WAIT_MS }),
    async run(role, ...words) {
      const cmd = [...cairnCommand(role), ...words];
      const result = await runProgram({ cmd, environment: server.environment, limitMs: WAIT_MS });
      expect(result.code, result.stderr).toBe(0);
      return result;
    },
  };
}

long.needs("POSIX", "azurite-blob").describe("azurite", () => {
  // The emulator would otherwise be able to send telemetry.
  describeOnLoopback(import.meta.path, "Azure Blob Storage", () => {
    const { open, run } = useServer(startAzurite);
    const location = `azblob://${BUCKET}/store`;
    const ctl = (...words) =>
      run("ctl", `--endpoints=${location}`, `--command-timeout=${WAIT_MS}ms`, ...words);

    long.test("programs and ctl share a store", async () => {
      using first = await open(location, true);
      using second = await open(location, true);
      const race = (code) =>
        Promise.all([first, second, first, second].map((each) => each.run(code)));
      expect((await race('kv.increment("n")')).sort()).toEqual([1, 2, 3, 4]);
      await race(`{
        const lock = await kv.lock("job", { ttl: "1h" });
        await kv.put("n", { json: (await kv.get("n")).json() + 1 });
        await kv.put("large", "x".repeat(17_000));
        await lock.release();
      }`);
      await ctl("config", "set", "quota-backend-bytes", "32MiB");
      await ctl("put", "a", "1");
      await ctl("defrag");
      expect(await first.run('String(await kv.get("a"))')).toBe("1");
      expect((await ctl("get", "n")).stdout).toBe("n\n8\n");
      expect((await run("archive", "verify", location)).stdout).toContain("whole");
      expect(first.errors + second.errors).toBe("");
    });
  });
});

long.needs("POSIX", "minio").describe("a lifecycle rule on MinIO", () => {
  const { server, open, run } = useServer(() => startS3("minio"));

  long.test.each([true, false])(
    "warns only if it expires current objects (shared: %p)",
    async (shared) => {
      const [bucket, location] = [`rules-${shared}`, `s3://rules-${shared}/store`];
      await createVersionedBucket(server(), bucket);
      await setLifecycleRule(server(), bucket, RECOMMENDED_RULE);
      using program = await open(location, shared);
      const write = () => program.run('kv.increment("n")');
      await write();
      expect([(await run("archive", "verify", location)).stderr, program.errors]).toEqual(["", ""]);

      await setLifecycleRule(server(), bucket, "<Expiration><Days>30</Days></Expiration>");
      await until(() => write().then(() => program.errors !== ""));
      await write();
      const { stdout, stderr } = await run("archive", "verify", location);
      expect(stdout).toContain("whole");
      expect([stderr, program.errors].map((text) => text.match(WARNING).length)).toEqual([1, 1]);
    },
  );
});
