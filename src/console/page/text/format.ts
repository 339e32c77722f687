/** Formats numbers and times for people. */
import type { DecodedValue } from "../../../api/answers/index.ts";

const MINUTE_S = 60;
const HOUR_S = 3600;
const DAY_S = 86_400;
const YEAR_S = 365 * DAY_S;

const whole = new Intl.NumberFormat("en");
const exact = new Intl.DateTimeFormat("en-GB", {
  dateStyle: "medium",
  timeStyle: "long",
});

export function countText(count: number): string {
  return whole.format(Math.round(count));
}

export function pluralOf(noun: string): string {
  return /(?:x|ch)$/.test(noun) ? `${noun}es` : `${noun}s`;
}

/** Returns a text such as "1 key" or "1,204 keys". */
export function countOf(count: number, noun: string): string {
  return `${countText(count)} ${count === 1 ? noun : pluralOf(noun)}`;
}

/** Returns a number with only the digits that matter. */
export function rounded(value: number): string {
  if (value === 0) return "0";
  if (value >= 10) return whole.format(Math.round(value));
  return value >= 1 ? value.toFixed(1) : value.toFixed(2);
}

export function millisecondsText(ms: number): string {
  return ms >= 1000 ? `${rounded(ms / 1000)} s` : `${rounded(ms)} ms`;
}

/** Formats a percentile of durations, which is 0 if nothing was measured. */
export function latencyText(ms: number): string {
  return ms === 0 ? "\u2013" : millisecondsText(ms);
}

/** Returns a text such as "12 s", "3 min", "1 h 59 min" or "4 days". */
export function spanText(seconds: number): string {
  const units: [seconds: number, unit: string][] = [
    [YEAR_S, "year"],
    [DAY_S, "day"],
    [HOUR_S, "h"],
    [MINUTE_S, "min"],
    [1, "s"],
  ];
  const parts: string[] = [];
  let rest = Math.floor(seconds);
  for (const [size, unit] of units.filter(([size]) => seconds >= size).slice(0, 2)) {
    const count = Math.floor(rest / size);
    if (count > 0) parts.push(`${count} ${unit}${size >= DAY_S && count !== 1 ? "s" : ""}`);
    rest -= count * size;
  }
  return parts.join(" ") || "0 s";
}

export function agoText(time: Date, now = Date.now()): string {
  const seconds = (now - time.getTime()) / 1000;
  if (seconds < 0) return `in ${spanText(-seconds)}`;
  return seconds < 2 ? "just now" : `${spanText(seconds)} ago`;
}

/** Returns the local time with its zone. */
export function exactTime(time: Date): string {
  return exact.format(time);
}

/** Returns a time as commands take it, in UTC and whole seconds. */
export function commandTime(time: Date): string {
  return `${time.toISOString().slice(0, -5)}Z`;
}

/** Describes when a key expires, as the predicate of a sentence. */
export function expiryText({
  lease,
  expiresAt,
}: Pick<DecodedValue, "lease" | "expiresAt">): string {
  if (expiresAt !== undefined) return `expires ${exactTime(new Date(expiresAt))}`;
  return lease === undefined ? "does not expire" : `expires with lease ${lease}`;
}
