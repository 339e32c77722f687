/** Hides the values in a command line that the log or /debug/vars must not show. */
import { type Audience, shownValue } from "../../member/settings/index.ts";
import { GATE_FLAGS, LEGACY_IGNORED, RENAMED } from "./flag-aliases.ts";
import { flagOf } from "./set-flag.ts";

const FLAG = /^--?([^=-][^=]*)(?:=(.*))?$/s;

export function shownArguments(args: readonly string[], audience: Audience = "operator"): string[] {
  const shown: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const argument = args[at]!;
    const [, name, value] = FLAG.exec(argument) ?? [];
    if (name !== undefined && value !== undefined) {
      const flag = argument.slice(0, argument.length - value.length);
      shown.push(flag + shownValue(currentFlagName(name), value, audience));
      continue;
    }
    shown.push(argument);
    // The next argument is the value even if it begins with a dash.
    if (name !== undefined && takesValue(name) && at + 1 < args.length) {
      shown.push(shownValue(currentFlagName(name), args[++at]!, audience));
    }
  }
  return shown;
}

/** Returns the name of the flag that has replaced this one, or else the name itself. */
export function currentFlagName(name: string): string {
  return GATE_FLAGS.has(name) ? "feature-gates" : (RENAMED.get(name) ?? name);
}

function takesValue(name: string): boolean {
  return !LEGACY_IGNORED.has(name) && flagOf(name)?.kind !== "bool";
}
