// The option `history` of `open`, and the size of a small store.
import { afterAll, beforeAll, beforeEach, expect, spyOn, test } from "bun:test";
import { readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { startMember } from "../../../src/client/embed/index.ts";
import { open } from "../../../src/client/embed/main.ts";
import { describeLong, longTest } from "../../support/long-test.ts";
import { testWithProgram } from "../../support/other-program.ts";
import { until } from "../../support/until.ts";
import { createProject, startProgram } from "../../support/user-project.ts";
import { BUCKET, startS3 } from "../archive/s3-server.ts";

const RETENTION = "auto-compaction-retention";

let project;
let warn;
beforeAll(async () => {
  project = await createProject();
  warn = spyOn(console, "warn").mockImplementation(() => {});
});
beforeEach(() => warn.mockClear());
afterAll(() => {
  warn.mockRestore();
  rmSync(project, { recursive: true });
});

const warnings = () => warn.mock.calls.flat();

async function retentionAfter(location, options) {
  await using kv = await open(location, options);
  const { settings } = await kv.etcd.settingList();
  return settings.find(({ name }) => name === RETENTION).value;
}

test("a history needs a unit, and an invalid one creates no store", async () => {
  for (const history of [3600, "3600", "0", "0s", "-1h", "10ms", "1 hour", true]) {
    await expect(open(join(project, "invalid"), { history })).rejects.toThrow("with a unit");
  }
  expect(readdirSync(project)).not.toContain("invalid");
});

test("a directory remembers its history, only a shorter one warns, and the store is small", async () => {
  const store = join(project, "remembers");
  expect(await retentionAfter(store, { history: "1h" })).toBe("1h");
  await using kv = await open(store);
  await kv.put("a", "1");
  expect(await retentionAfter(store)).toBe("1h");
  expect(await retentionAfter(store, { history: "60m" })).toBe("1h");
  expect(await retentionAfter(store, { history: "1d" })).toBe("24h0m0s");
  expect(warnings()).toEqual([]);
  expect(await retentionAfter(store, { history: "5m" })).toBe("5m");
  expect(warnings()).toEqual([expect.stringContaining("shortened from 24h0m0s to 5m")]);
  await kv.close();
  const sizes = readdirSync(store, { recursive: true }).map(
    (name) => statSync(join(store, name)).size,
  );
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(2_000_000);
});

longTest("a history is not shortened while another program is attached", async () => {
  const store = join(project, "shared");
  await using kv = await open(store, { history: "1h" });
  const other = startProgram(
    project,
    store,
    `await open(${JSON.stringify(store)}, { history: "1m" }).catch((error) => console.log(error.name));
    process.stdin.on("end", () => kv.close()).resume();`,
  );
  await until(() => other.lines.length > 0);
  expect(other.lines).toEqual(["MemberError"]);
  await expect(open(store, { history: "1m" })).rejects.toThrow("from 1h to 1m while another");
  expect(await retentionAfter(store, { history: "2h" })).toBe("2h");
  other.child.stdin.end();
  await other.exited;
  await kv.get("a");
  expect(await retentionAfter(store, { history: "1m" })).toBe("1m");
});

longTest(
  "a history replaces a number of revisions, and old versions are then removed",
  async () => {
    await using kv = await open(":memory:");
    await kv.etcd.settingSet({ name: "auto-compaction-mode", value: "revision" });
    await kv.etcd.settingSet({ name: RETENTION, value: "1000" });
    expect(await retentionAfter(":memory:", { history: "1s" })).toBe("1s");
    expect(warnings()).toContainEqual(expect.stringContaining("from 1000 revisions to 1s"));
    const { revision } = await kv.put("a", "old");
    await kv.put("a", "new");
    await until(() =>
      kv.get("a", { at: revision }).then(
        () => false,
        ({ code }) => code === "COMPACTED",
      ),
    );
  },
);

longTest("a cluster keeps its own setting, and the option warns once", async () => {
  await using member = await startMember();
  expect(await retentionAfter(member.url, { history: "1h" })).toBe("");
  expect(await retentionAfter(member.url, { history: "2h" })).toBe("");
  expect(warnings()).toEqual([expect.stringContaining("a cluster keeps its own setting")]);
});

describeLong("a bucket", () => {
  testWithProgram("minio", "minio", "remembers its history for the next program", async () => {
    const s3 = await startS3("minio");
    const bucket = `s3://${BUCKET}/${crypto.randomUUID()}`;
    const run = async (body) => {
      const program = startProgram(
        project,
        bucket,
        `${body}; await kv.close();`,
        "node",
        s3.environment,
      );
      expect(await program.exited, program.errors).toBe(0);
      return program.lines;
    };
    try {
      await run(`await (await open("${bucket}", { history: "1h" })).close()`);
      const list = "(await kv.etcd.settingList()).settings";
      const print = `console.log(${list}.find(({ name }) => name === "${RETENTION}").value)`;
      expect(await run(print)).toEqual(["1h"]);
    } finally {
      await s3.stop();
    }
  });
});
