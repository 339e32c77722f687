import { expect, test } from "bun:test";
import { makeConfig } from "./config.ts";
import { FLAGS } from "./flag-table.ts";
import { noGivenFlags } from "./given-flags.ts";
import { MISREAD_UNIT } from "./misread-units.ts";

function startWith(name, text) {
  const given = noGivenFlags();
  given.values.set(name, text);
  const { config, notices } = makeConfig(given);
  return [config[name], notices.some(({ message }) => message === MISREAD_UNIT)];
}

test.each([
  ["30ns", 0, true],
  ["2592000ns", 0, true],
  ["2592000000ns", 0, true],
  ["0ns", 0, false],
  ["2000000000ns", 2000, false],
  ["500ms", 500, false],
  ["30d", 2_592_000_000, false],
  ["1d1h30m", 91_800_000, false],
])("an archive retention of %s is %i ms", (text, ms, warns) => {
  expect(startWith("archive-retention", text)).toEqual([ms, warns]);
});

test("every duration and size of cairn's own has a rule", () => {
  const own = [...FLAGS.values()].filter(
    ({ kind, help }) => help.startsWith("cairn:") && (kind === "duration" || kind === "size"),
  );
  expect(own.length).toBeGreaterThan(9);
  const accepted = own.filter(
    ({ name, kind }) => !startWith(name, kind === "size" ? "60" : "60ns")[1],
  );
  expect(accepted).toEqual([]);
});
