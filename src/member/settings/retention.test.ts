import { expect, test } from "bun:test";
import { runtimeSettings } from "../runtime/runtime-settings.ts";
import { makeConfig } from "./config.ts";
import { noGivenFlags } from "./given-flags.ts";

function startWith(mode, retention) {
  const given = noGivenFlags();
  given.values.set("auto-compaction-mode", mode).set("auto-compaction-retention", retention);
  return makeConfig(given);
}

test.each([
  ["revision", "1h", [expect.stringContaining("keeps 1h of history")]],
  ["revision", "1us", [expect.stringContaining("1000 revisions")]],
  ["revision", "1000", []],
  ["revision", "0s", []],
  ["periodic", "1h", []],
])("the warnings of a start in %s mode with a retention of %s", (mode, retention, expected) => {
  const messages = startWith(mode, retention).notices.map(({ message }) => message);
  expect(messages.filter((message) => message.includes("compaction"))).toEqual(expected);
});

test.each([
  ["periodic", 0],
  ["revision", 1],
])("a duration that the cluster has stored is a time on a member in %s mode", (mode, count) => {
  const warnings = [];
  const log = { setLevel() {}, warn: (message) => warnings.push(message) };
  const reader = runtimeSettings(startWith(mode, "1000").config, log);
  const values = new Map([["auto-compaction-retention", "1h"]]);
  const limits = reader.read(values);
  expect(limits.retention).toEqual({ mode: "periodic", periodMs: 3_600_000 });
  reader.applied(limits, values);
  expect(warnings).toHaveLength(count);
});
