import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { backUp, request, upload } from "../../server/restore/testing/prepared-restore.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { runtimeSettings } from "../runtime/runtime-settings.ts";
import { makeConfig } from "../settings/config.ts";
import { noGivenFlags } from "../settings/given-flags.ts";

const [QUOTA, MODE, RETENTION] = [
  "quota-backend-bytes",
  "auto-compaction-mode",
  "auto-compaction-retention",
];
const quotaOf = (prefix, limit_bytes) => ({
  prefix: utf8(prefix),
  limit_bytes,
  puts_per_second: 0,
});
const valuesOf = (world) => Object.fromEntries(world.member.state.membership.settings.values());
const quotasOf = (world) => world.member.state.membership.prefixQuotas.list();

function configure(world, values, quotas = []) {
  const { settings, prefixQuotas } = world.member.state.membership;
  for (const [name, value] of Object.entries(values)) settings.set(name, value);
  for (const quota of quotas) prefixQuotas.set(quota);
  return world;
}

/** Returns a backup with 300 kB under `a/b/`. */
function backupWith(values, quotas = []) {
  const world = new MemberWorld().start();
  world.put("a/b/key", "v".repeat(300_000));
  return backUp(configure(world, values, quotas));
}

function start(options = {}, flags = {}) {
  const config = { ...makeConfig(noGivenFlags()).config, ...flags };
  const settings = runtimeSettings(config, { setLevel() {}, warn() {} });
  return new MemberWorld({
    random: new SeededRandom(1),
    awaitsRestore: true,
    settings,
    ...options,
  }).start();
}

async function commit(world, { id }) {
  await request(world, { action: "commit", id, withUsers: false });
  const status = await request(world, { action: "status", id });
  expect(status.phase, status.error).toBe("done");
  return status;
}

test("a rebuild previews and then applies the settings, including the quota that the data needs", async () => {
  const values = { [QUOTA]: "8000000", [MODE]: "revision", [RETENTION]: "1000" };
  const quotas = [quotaOf("a/", 1e6)];
  const world = start({ quotaBytes: 70_000 }, { [QUOTA]: 70_000, [RETENTION]: "1" });
  const ready = await upload(world, backupWith({ ...values, "cluster-size": "5" }, quotas));
  expect(ready.preview, ready.error).toMatchObject({
    settings: values,
    prefixQuotas: [{ prefix: '"a/"', limitBytes: 1e6 }],
  });
  expect([valuesOf(world), quotasOf(world)]).toEqual([{}, []]);
  expect((await commit(world, ready)).warnings).toEqual([]);
  expect([valuesOf(world), quotasOf(world)]).toEqual([values, quotas]);
  expect(world.member.state.membership.settings.clusterSize()).toBeNull();
  world.put("after");
  world.run();
  expect(world.get("after")).toBe("v");
});

test("what was set on the new cluster stays, even if it was set after the preview", async () => {
  const world = start();
  const ready = await upload(world, backupWith({ "max-txn-ops": "500" }, [quotaOf("a/", 1e6)]));
  await commit(configure(world, { "max-txn-ops": "600" }, [quotaOf("a/", 2e6)]), ready);
  expect([valuesOf(world), quotasOf(world)]).toEqual([
    { "max-txn-ops": "600" },
    [quotaOf("a/", 2e6)],
  ]);
});

test.each([
  ["its own value", { [RETENTION]: "24" }, { [MODE]: "revision" }],
  ["into 1 revisions", { [MODE]: "revision" }, {}],
  ["would exceed it", { [QUOTA]: "100000" }, {}],
  ["cannot change it", { name: "other" }, {}],
  ["at least 1", { "max-txn-ops": "0" }, {}],
])("a setting is skipped with the warning %j", async (warning, values, own) => {
  const world = configure(start({}, { [RETENTION]: "1" }), own);
  const ready = await upload(world, backupWith({ ...values, "max-learners": "3" }));
  expect(ready.warnings).toEqual([expect.stringContaining(warning)]);
  await commit(world, ready);
  expect(valuesOf(world)).toEqual({ ...own, "max-learners": "3" });
});

test("a running cluster keeps its settings, and is warned of exceeded quotas and NOSPACE", async () => {
  const quotas = [quotaOf("a/", 300_006), quotaOf("a/b/", 300_007), quotaOf("c/", 1)];
  const world = configure(start({ awaitsRestore: false, quotaBytes: 1e6 }), {}, quotas);
  world.put("large", "v".repeat(1_100_000));
  world.run();
  const backup = backupWith({ "max-txn-ops": "500" }, [quotaOf("d/", 1)]);
  expect((await commit(world, await upload(world, backup))).warnings).toEqual([
    expect.stringContaining('under "a/" take 300 kB'),
    expect.stringContaining("does not clear the NOSPACE"),
    expect.stringContaining("NOSPACE alarm is still raised"),
  ]);
  expect([valuesOf(world), quotasOf(world)]).toEqual([{}, quotas]);
});
