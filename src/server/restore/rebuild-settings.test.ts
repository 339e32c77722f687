import { expect, test } from "bun:test";
import { planSettings } from "./rebuild-settings.ts";

const [RETENTION, QUOTA] = ["auto-compaction-retention", "quota-backend-bytes"];

test.each([
  ["awaits its restore", { awaitsRestore: true }, [RETENTION, QUOTA], 1],
  ["is unused", {}, [RETENTION], 0],
  ["has a retention of its own", { mode: "periodic" }, [], 0],
  ["has been written to", { isUnused: false }, [], 0],
])("the settings that a cluster adopts if it %s", (_, cluster, names, quotaCount) => {
  const { awaitsRestore = false, isUnused = true, mode = "off" } = cluster;
  const parts = {
    membership: { settings: { values: () => new Map() }, prefixQuotas: { list: () => [] } },
    reader: {
      known: ["auto-compaction-mode", RETENTION, QUOTA].map((name) => ({ name })),
      read: () => ({ retention: { mode }, quotaBytes: 100 }),
      checkChange: () => null,
    },
    awaitsRestore: () => awaitsRestore,
    isUnused: () => isUnused,
  };
  const values = new Map(Object.entries({ [RETENTION]: "1h", [QUOTA]: "100" }));
  const plan = planSettings(parts, { values, prefixQuotas: [{ prefix: Uint8Array.of(1) }] }, 1);
  expect([[...plan.values.keys()], plan.prefixQuotas.length]).toEqual([names, quotaCount]);
});
