import { expect, test } from "bun:test";
import { makeConfig } from "./config.ts";
import { FLAGS } from "./flag-table.ts";
import { readValue } from "./flag-values.ts";
import { noGivenFlags } from "./given-flags.ts";

/** Returns the value of the setting, or the error that stops the start. */
function startWith(name, text) {
  const given = noGivenFlags();
  given.values.set(name, text);
  const made = makeConfig(given);
  return made.message ?? made.config[name];
}

test.each(["30", "2592000", "2592000000"])("an archive retention of %s is rejected", (number) => {
  expect(startWith("archive-retention", `${number}ns`)).toBe(
    `archive-retention means ${number} nanoseconds: add a unit, as in 30d`,
  );
});

test.each([
  ["0ns", 0],
  ["2000000000ns", 2000],
  ["500ms", 500],
  ["30d", 2_592_000_000],
  ["1d1h30m", 91_800_000],
])("an archive retention of %s is %i ms", (text, ms) => {
  expect(startWith("archive-retention", text)).toBe(ms);
});

test("every duration and size of cairn's own has a rule", () => {
  const own = [...FLAGS.values()].filter(
    ({ kind, help }) => help.startsWith("cairn:") && (kind === "duration" || kind === "size"),
  );
  expect(own.length).toBeGreaterThan(9);
  const accepted = own.filter(
    ({ name, kind }) => !/add a unit/.test(startWith(name, kind === "size" ? "60" : "60ns")),
  );
  expect(accepted).toEqual([]);
});

test("a flag or variable without a unit gets the same advice", () => {
  const { failure } = readValue(FLAGS.get("archive-retention"), "30");
  expect(failure).toBe("parse error: add a unit, as in 30d");
});
