/** Reads the flags that name a moment of an archive. */
import type { Moment } from "../../../archive/index.ts";
import { parseAgeMs, parsePointInTime } from "../../../base/point-in-time.ts";
import { badArguments, type FlagSet, stringFlag, uint64Flag } from "../../args/index.ts";

export const MOMENT_FLAGS = [
  stringFlag(
    "at",
    "point in time to restore: a time (10:05, 2026-12-24T10:05) or a duration before now (10m)",
  ),
  uint64Flag("revision", "revision to restore"),
  uint64Flag("entry", "raft log index to restore, as printed by an earlier restore"),
];

/** Returns the state that the flags select. At most one of the flags in `names` may be set. */
export function momentOf(
  flags: FlagSet,
  nowMs: number,
  names: readonly string[] = MOMENT_FLAGS.map(({ name }) => name),
): Moment {
  const given = names.filter((name) => flags.changed(name));
  if (given.length > 1) badArguments(`--${given.join(" and --")} cannot be used together`);
  if (given[0] === "entry" && flags.number("entry") < 0)
    badArguments("--entry must not be negative");
  switch (given[0]) {
    case "revision":
      return { kind: "revision", revision: flags.number("revision") };
    case "entry":
      return { kind: "entry", index: flags.number("entry") };
    case "at":
      // The commands of `cairn ctl` accept a revision in --at.
      if (/^[1-9]\d*$/.test(flags.text("at")) && names.includes("revision"))
        badArguments(
          `--at ${flags.text("at")} has no unit. Write a duration such as 10m, or use --revision for a revision`,
        );
      return { kind: "time", wallMs: timeOf("--at", flags.text("at"), nowMs) };
    default:
      return { kind: "newest" };
  }
}

/** Returns the start of the period that `prune --keep` retains. A duration of any length is valid. */
export function keepFromOf(text: string, nowMs: number): number {
  const ageMs = parseAgeMs(text);
  return ageMs !== null && ageMs > nowMs ? 0 : timeOf("--keep", text, nowMs);
}

/** Reads a point in time. Without a zone it is local time. */
function timeOf(flag: string, text: string, nowMs: number): number {
  const time = parsePointInTime(text, nowMs);
  if (typeof time === "string") badArguments(`${flag} ${time}`);
  return time;
}
