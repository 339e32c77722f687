/**
 * Finds values of cairn's own durations and sizes whose unit was evidently forgotten. A bare number counts nanoseconds
 * or bytes, so `archive-retention: 30` would delete the archive's history. Earlier releases started with such values,
 * so they are replaced instead of rejected.
 */
import { FLAGS } from "./flag-table.ts";
import { readValue } from "./flag-values.ts";
import { type GivenFlags, warnOf } from "./given-flags.ts";

export const MISREAD_UNIT = "ignoring a value that is too small to be intended; add a unit";

interface UnitRule {
  /** Smallest plausible value, in milliseconds or bytes. */
  readonly min: number;
  readonly example: string;
  /** Replacement that removes nothing, if that is not the default. */
  readonly safe?: string;
}

const RULES: Readonly<Record<string, UnitRule>> = {
  "archive-retention": { min: 1000, example: "30d", safe: "0s" },
  "archive-interval": { min: 1, example: "1s" },
  "archive-sync-delay": { min: 0.1, example: "200ms" },
  "archive-restore-test-interval": { min: 100, example: "24h" },
  "certificate-check-interval": { min: 10, example: "25s" },
  "idle-exit": { min: 100, example: "5m" },
  "scrub-interval": { min: 100, example: "1h" },
  "shutdown-grace-period": { min: 100, example: "60s" },
  "max-response-bytes": { min: 256, example: "64M" },
  "memory-limit": { min: 1024 * 1024, example: "900M" },
  "page-cache-bytes": { min: 4096, example: "64M" },
};

export function replaceMisreadUnits(given: GivenFlags): void {
  for (const [setting, { min, example, safe }] of Object.entries(RULES)) {
    const text = given.values.get(setting);
    // The reader of the configuration file has appended "ns" to a bare duration.
    if (text === undefined || !/^\d+(?:ns)?$/.test(text)) continue;
    const flag = FLAGS.get(setting)!;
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
