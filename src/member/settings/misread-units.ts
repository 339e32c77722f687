/**
 * Finds values of cairn's own durations and sizes whose unit was evidently forgotten. A bare number counts nanoseconds
 * or bytes, so `archive-retention: 30` would delete the archive's history. Earlier releases started with such values,
 * so they are replaced instead of rejected.
 */
import { FLAGS } from "./flag-table.ts";
import { readValue } from "./flag-values.ts";
import { type GivenFlags, warnOf } from "./given-flags.ts";

export const MISREAD_UNIT = "ignoring a value that is too small to be intended; add a unit";

export function replaceMisreadUnits(given: GivenFlags): void {
  for (const [setting, flag] of FLAGS) {
    if (flag.unitRule === undefined) continue;
    const { min, example, safe } = flag.unitRule;
    const text = given.values.get(setting);
    // The reader of the configuration file has appended "ns" to a bare duration.
    if (text === undefined || !/^\d+(?:ns)?$/.test(text)) continue;
    const parsed = readValue(flag, text);
    const amount = "value" in parsed ? Number(parsed.value) : 0;
    // 30 days in milliseconds are read as 2.592 seconds.
    const isOddRetention =
      setting === "archive-retention" && amount < 3_600_000 && amount % min > 0;
    if (amount === 0 || (amount >= min && !isOddRetention)) continue;
    const using = safe ?? flag.fallback;
    given.values.set(setting, using);
    const value = `${Number.parseInt(text, 10)} ${flag.kind === "size" ? "bytes" : "nanoseconds"}`;
    warnOf(given, MISREAD_UNIT, { setting, value, example, using });
  }
}
