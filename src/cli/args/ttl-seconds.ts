/** TTLs that etcd's programs take as a number of seconds. Under the name cairn, they can also be durations. */
import { secondsText } from "../../base/go-duration.ts";
import type { Parsed } from "../../base/go-number.ts";
import { calledName, isCalledCairn } from "./called-name.ts";

export const TTL_HELP = calledName("in seconds", "in seconds, or as a duration such as 15m");

/** `parseNumber` is the parser that etcd uses for this TTL. */
export function parseTtlSeconds(
  text: string,
  parseNumber: (text: string) => Parsed<bigint>,
): Parsed<bigint> {
  if (!isCalledCairn()) return parseNumber(text);
  const parsed = parseNumber(secondsText(text));
  if (!("failure" in parsed)) return parsed;
  return { failure: "expected a number of seconds or a duration, such as 90 or 15m" };
}
