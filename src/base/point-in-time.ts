/**
 * Parses points in time as people write them: a date, a time of today or both, each with an optional
 * zone, or a duration before now. A text that does not name exactly one instant is an error.
 */
import { scanDurationMs } from "./duration.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

const DATE = /(?<year>\d{4})-(?<month>\d\d?)-(?<day>\d\d?)/.source;
const CLOCK = /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?/.source;
const OFFSET = /(?<sign>[+-])(?<offsetHour>\d\d)(?::?(?<offsetMinute>\d\d))?/.source;
const TIMESTAMP = new RegExp(
  `^(?=\\d)(?:${DATE})?(?:(?:^|(?<=\\d)(?:T| +))${CLOCK})?(?: *(?<zone>Z|UTC|GMT|${OFFSET}))?$`,
  "i",
);

type Fields = Readonly<Record<string, string | undefined>>;

/**
 * Returns milliseconds since 1970, or an error message that starts with the text. A timestamp without
 * a zone is local time, and a date without a time means the start of that day.
 */
export function parsePointInTime(given: string, nowMs: number): number | string {
  const text = given.trim();
  const ageMs = parseAgeMs(text);
  const wallMs = ageMs === null ? parseTimestamp(text, nowMs) : Math.floor(nowMs - ageMs);
  if (typeof wallMs === "string") return `${text || '""'} ${wallMs}`;
  if (wallMs > nowMs) {
    const why =
      ageMs === null ? `it is now ${utcText(nowMs)}` : "write the duration without a minus sign";
    return `${text} is in the future: ${why}`;
  }
  if (wallMs >= 0) return wallMs;
  return `${text} ${ageMs === null ? "is" : "is too long: it reaches back to"} before 1970`;
}

/** Parses a duration such as `90m`, `1d12h` or `2w ago`. Returns null if the text is not one. */
export function parseAgeMs(text: string): number | null {
  const ms = scanDurationMs(text.replace(/ +ago$/i, ""));
  return typeof ms === "number" ? ms : null;
}

function parseTimestamp(text: string, nowMs: number): number | string {
  const fields: Fields | undefined = TIMESTAMP.exec(text)?.groups;
  if (fields === undefined) {
    const hint = /^[\d.]+$/.test(text) ? " (the unit is missing)" : "";
    return `is neither a time such as 10:05 or 2026-12-24T10:05 nor a duration such as 10m${hint}`;
  }
  const problem = rangeProblem(fields);
  if (problem !== null) return `is not a valid time: ${problem}`;
  const { year, month, day, hour, zone } = fields;
  const offsetMs = zone === undefined ? null : offsetMsOf(fields);
  // The date and the time as a wall clock shows them, counted as if that clock were in UTC.
  const dateMs =
    year === undefined
      ? Math.floor((nowMs + (offsetMs ?? localOffsetMs(nowMs))) / DAY_MS) * DAY_MS
      : new Date(0).setUTCFullYear(Number(year), Number(month) - 1, Number(day));
  const shownMs = dateMs + timeOfDayMs(fields);
  if (offsetMs !== null) return shownMs - offsetMs;
  return localInstant(shownMs, nowMs, hour === undefined);
}

function rangeProblem(fields: Fields): string | null {
  const { year, month, day, hour, minute, second, offsetHour, offsetMinute } = fields;
  if (year !== undefined) {
    if (Number(month) < 1 || Number(month) > 12) return "the month must be between 1 and 12";
    const days = new Date(new Date(0).setUTCFullYear(Number(year), Number(month), 0)).getUTCDate();
    if (Number(day) < 1 || Number(day) > days) {
      return `the day must be between 1 and ${days} in ${year}-${month}`;
    }
  }
  // ISO 8601 allows 24:00 after a date, for the end of that day.
  const isEndOfDay = year !== undefined && Number(hour) === 24 && timeOfDayMs(fields) === DAY_MS;
  if (Number(hour) > 23 && !isEndOfDay) return "the hour must be between 0 and 23";
  if (Number(minute) > 59) return "the minute must be between 0 and 59";
  if (Number(second) > 59) return "the second must be between 0 and 59";
  const isOffsetWrong = Number(offsetHour) > 23 || Number(offsetMinute) > 59;
  return isOffsetWrong ? "the offset must be between -23:59 and +23:59" : null;
}

function timeOfDayMs({ hour = "0", minute = "0", second = "0", fraction = "" }: Fields): number {
  const milliseconds = Number(fraction.slice(0, 3).padEnd(3, "0"));
  return (Number(hour) * 60 + Number(minute)) * MINUTE_MS + Number(second) * 1000 + milliseconds;
}

function offsetMsOf({ sign, offsetHour = "0", offsetMinute = "0" }: Fields): number {
  return (sign === "-" ? -1 : 1) * (Number(offsetHour) * 60 + Number(offsetMinute)) * MINUTE_MS;
}

function localOffsetMs(wallMs: number): number {
  return -new Date(wallMs).getTimezoneOffset() * MINUTE_MS;
}

/**
 * Returns the instant at which the local clock showed a time. Around a daylight-saving change there
 * may be no such instant, or two. The start of a day is well defined even then.
 */
function localInstant(shownMs: number, nowMs: number, isStartOfDay: boolean): number | string {
  const before = localOffsetMs(shownMs - DAY_MS);
  const after = localOffsetMs(shownMs + DAY_MS);
  const offsets = [...new Set([before, after])].filter(
    (offsetMs) => localOffsetMs(shownMs - offsetMs) === offsetMs,
  );
  const firstMs = shownMs - (offsets[0] ?? before);
  if (offsets.length === 1 || isStartOfDay) return firstMs;
  const choice = `add the offset ${offsetText(before)} or ${offsetText(after)}`;
  if (offsets.length === 0) {
    return `does not exist in local time, because a daylight-saving change skips it: ${choice}`;
  }
  if (shownMs - after > nowMs) return firstMs;
  return `is ambiguous in local time, because a daylight-saving change repeats it: ${choice}`;
}

function offsetText(offsetMs: number): string {
  return `${offsetMs < 0 ? "-" : "+"}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
}

function utcText(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 19)}Z`;
}
