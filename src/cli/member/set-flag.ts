/** Sets a flag under any of its names: current, renamed, replaced by a feature gate, or removed. */

import {
  ConfigProblem,
  FLAGS,
  type FlagRow,
  type GivenFlags,
  readValue,
  row,
  warnOf,
} from "../../member/settings/index.ts";
import { GATE_FLAGS, isGoneWithV2, RENAMED } from "./flag-aliases.ts";

/** Flags that an empty value leaves unchanged, as in etcd. */
const ADVERTISED_URLS: ReadonlySet<string> = new Set([
  "initial-advertise-peer-urls",
  "advertise-client-urls",
]);

/** Finds a flag by its current or an old name. */
export function flagOf(name: string): FlagRow | undefined {
  if (GATE_FLAGS.has(name)) return row(name, "public", "bool", "false", "");
  return FLAGS.get(RENAMED.get(name) ?? name);
}

/** Sets a flag. Returns the end of etcd's error message, or null. */
export function setFlag(given: GivenFlags, name: string, text: string): string | null {
  const flag = flagOf(name)!;
  const parsed = readValue(flag, text);
  if ("failure" in parsed) return parsed.failure;
  if (isGoneWithV2(name)) {
    warnOf(given, `--${name} is deprecated in 3.5 and will be decommissioned in 3.6.`);
  }
  const gate = GATE_FLAGS.get(name);
  if (gate !== undefined) {
    warnOf(given, `--${name} is deprecated; use --feature-gates=${gate}=true`);
    addGates(given, `${gate}=${String(parsed.value)}`);
    return null;
  }
  if (RENAMED.has(name)) warnOf(given, `--${name} is deprecated; use --${flag.name}`);
  if (flag.kind === "gates") addGates(given, text);
  else if (text === "" && ADVERTISED_URLS.has(name)) {
    given.values.set(name, given.values.get(name) ?? flag.fallback);
  } else given.values.set(flag.name, text);
  return null;
}

/** Feature gates accumulate when they are given several times. The last setting of a gate counts. */
function addGates(given: GivenFlags, settings: string): void {
  const before = given.values.get("feature-gates");
  given.values.set("feature-gates", [before, settings].filter(Boolean).join(","));
}

/**
 * Refuses a flag that is given under both its old and its new name, because it is unclear which one
 * counts.
 */
export function bothNamesProblem(names: ReadonlySet<string>): ConfigProblem | null {
  for (const [old, name] of RENAMED) {
    if (names.has(old) && names.has(name)) {
      return new ConfigProblem(
        "verify",
        `cannot set both --${name} and --${old} at the same time, please use --${name} only`,
      );
    }
  }
  return null;
}
