/** Formats numbers and times for people. */

const MINUTE_S = 60;
const HOUR_S = 3600;
const DAY_S = 86_400;
const YEAR_S = 365 * DAY_S;

const whole = new Intl.NumberFormat("en");
const exact = new Intl.DateTimeFormat("en-GB", {
  dateStyle: "medium",
  timeStyle: "medium",
});

export function countText(count: number): string {
  return whole.format(Math.round(count));
}

/** Returns a text such as "1 key" or "1,204 keys". */
export function countOf(count: number, noun: string): string {
  return `${countText(count)} ${noun}${count === 1 ? "" : "s"}`;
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

/** Formats a quota in the binary units in which it is set, such as "2 GiB". */
export function quotaText(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.max(
    0,
    units.findLastIndex((_, at) => bytes >= 1024 ** at),
  );
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${units[power]}`;
}

/** Returns a text such as "12 s", "3 min", "5 h" or "4 days". */
export function spanText(seconds: number): string {
  const units: [seconds: number, unit: string][] = [
    [YEAR_S, "year"],
    [DAY_S, "day"],
    [HOUR_S, "h"],
    [MINUTE_S, "min"],
    [1, "s"],
  ];
  const [size, unit] = units.find(([size]) => seconds >= size) ?? units.at(-1)!;
  const count = Math.floor(seconds / size);
  return `${count} ${unit}${size >= DAY_S && count !== 1 ? "s" : ""}`;
}

export function agoText(time: Date, now = Date.now()): string {
  const seconds = (now - time.getTime()) / 1000;
  if (seconds < 0) return `in ${spanText(-seconds)}`;
  return seconds < 2 ? "just now" : `${spanText(seconds)} ago`;
}

export function exactTime(time: Date): string {
  return exact.format(time);
}
