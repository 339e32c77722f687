/**
 * Parses the arguments of a watch: a key and the end of a range before `--`, a program with its
 * arguments after it. The key may also come from ETCDCTL_WATCH_KEY (and ETCDCTL_WATCH_RANGE_END);
 * then no argument may be a key.
 */
import type { FlagSet } from "../args/index.ts";

export interface WatchArguments {
  readonly key: string;
  readonly rangeEnd: string | null;
  /** Arguments between the range and `--`. */
  readonly ignored: readonly string[];
  /** Program to run for each event, with its arguments; empty for none. */
  readonly program: readonly string[];
}

export interface WatchRefusal {
  readonly failure: string;
  /** True where etcdctl -i ends with all its watches. It passes over other lines. */
  readonly endsInput: boolean;
}

const WRONG_COUNT = "bad number of arguments";

export function watchArguments(
  flags: FlagSet,
  variableKey: string,
  variableEnd: string,
): WatchArguments | WatchRefusal {
  const dash = flags.wordsBeforeDash;
  const keys = dash < 0 ? flags.words : flags.words.slice(0, dash);
  const program = dash < 0 ? [] : flags.words.slice(dash);
  if (dash >= 0 && program.length === 0) {
    return { failure: `${WRONG_COUNT} (found separator --, but no commands)`, endsInput: true };
  }
  if (variableKey !== "" && keys.length > 0) {
    return { failure: `${WRONG_COUNT} (found conflicting environment key)`, endsInput: true };
  }
  const fromVariables = variableEnd === "" ? [variableKey] : [variableKey, variableEnd];
  const named = variableKey === "" ? keys : fromVariables;
  if (named.length < 1) return { failure: WRONG_COUNT, endsInput: false };
  const rangeEnd = named[1] ?? null;
  if (rangeEnd !== null && flags.flag("prefix")) {
    return { failure: "`range_end` and `--prefix` are mutually exclusive", endsInput: false };
  }
  return { key: named[0]!, rangeEnd, ignored: keys.slice(2), program };
}
