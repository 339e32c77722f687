/** Durations in Go's notation: 5s, 1h30m, 100ms, 883.061µs. Unlike Go, the parser also accepts days and weeks. */

import { scanDurationMs } from "./duration.ts";
import type { Parsed } from "./go-number.ts";
import { goQuoteText } from "./go-quote-text.ts";

/** Parses a duration into milliseconds, with the range and the errors of Go. */
export function parseDurationMs(text: string): Parsed<number> {
  const result = scanDurationMs(text);
  if (typeof result === "number" && Math.abs(result) <= 2 ** 63 / 1e6) return { value: result };
  if (typeof result !== "string") return { failure: `time: invalid duration ${goQuoteText(text)}` };
  const reason = result === "" ? "missing unit" : `unknown unit ${goQuoteText(result)}`;
  return { failure: `time: ${reason} in duration ${goQuoteText(text)}` };
}

/** Converts a duration such as 5m to whole seconds, rounding up. Any other text is returned unchanged. */
export function secondsText(text: string): string {
  const parsed = parseDurationMs(text);
  return "failure" in parsed ? text : String(Math.ceil(parsed.value / 1000));
}

/** Formats a duration like Go's Duration.String. */
export function durationText(milliseconds: number): string {
  const total = Math.round(Math.abs(milliseconds) * 1e6);
  const sign = milliseconds < 0 ? "-" : "";
  if (total === 0) return "0s";
  if (total < 1e3) return `${sign}${total}ns`;
  if (total < 1e6) return `${sign}${fraction(total, 1e3)}µs`;
  if (total < 1e9) return `${sign}${fraction(total, 1e6)}ms`;
  const seconds = Math.floor(total / 1e9);
  const hours = Math.floor(seconds / 3600);
  const minutes = Math.floor((seconds % 3600) / 60);
  const tail = fraction(total - (hours * 3600 + minutes * 60) * 1e9, 1e9);
  if (hours > 0) return `${sign}${hours}h${minutes}m${tail}s`;
  return minutes > 0 ? `${sign}${minutes}m${tail}s` : `${sign}${tail}s`;
}

/** Formats total/unit with all decimals and without trailing zeros. */
function fraction(total: number, unit: number): string {
  const whole = Math.floor(total / unit);
  const rest = total - whole * unit;
  if (rest === 0) return String(whole);
  const decimals = String(rest).padStart(Math.log10(unit), "0").replace(/0+$/, "");
  return `${whole}.${decimals}`;
}
