/**
 * Definition of a server flag. `support` is the state of the flag in this version:
 * - "yes": the flag works;
 * - "ignored": the flag has no effect, because etcd 3.7 ignores it or it has no meaning here; a
 *   warning is logged;
 * - "later": the feature is missing. Any value except the default is refused at the start, so that
 *   no operator relies on a protection that does not exist.
 */
export interface KindValues {
  string: string;
  uint: number;
  uint32: number;
  int: number;
  bool: boolean;
  /** Bytes; also accepts units, such as 512M or 1.5GiB. */
  size: number;
  /** Like `size`, for flags that are integers in etcd. They also accept all that `int` or `uint` does. */
  intSize: number;
  uintSize: number;
  /** Number from 0 up to, but not including, 1. */
  share: number;
  /** Seconds; also accepts a duration, such as 5m. */
  seconds: number;
  /** Milliseconds. */
  duration: number;
  /** Sorted URLs without duplicates. */
  urls: readonly string[];
  /** URLs, or the single word "*". */
  origins: readonly string[];
  list: readonly string[];
  /** Names with true or false. */
  gates: string;
}
export type FlagKind = keyof KindValues;
export type FlagSupport = "yes" | "ignored" | "later";

/**
 * Who may see the value of a flag:
 * - "public": anybody, in /debug/vars;
 * - "operator": only readers of the log and of `cairn config check`, because it names users, keys, credential files or
 *   other machines;
 * - "secret": nobody.
 */
export type Visibility = "public" | "operator" | "secret";

export interface UnitRule {
  /** Smallest plausible value, in milliseconds or bytes. */
  readonly min: number;
  readonly example: string;
}

export interface FlagRow<
  Name extends string = string,
  Kind extends FlagKind = FlagKind,
  Word extends string = string,
> {
  readonly name: Name;
  readonly visibility: Visibility;
  /** Syntax and unit of the value. */
  readonly kind: Kind;
  readonly unitRule?: UnitRule;
  /** Default value, in command-line form. */
  readonly fallback: string;
  readonly support: FlagSupport;
  readonly help: string;
  /** Allowed values; any text when absent. */
  readonly words?: readonly Word[];
  /** End of the message about an ignored or missing flag: the reason, or the replacement. */
  readonly why?: string;
  /** Present if one member's value affects the whole cluster. See `clusterWide`. */
  readonly ifDifferent?: "risk" | "note";
}

export interface FlagGroup {
  readonly title: string;
  readonly flags: readonly FlagRow[];
}

export function row<const Name extends string, const Kind extends FlagKind>(
  name: Name,
  visibility: Visibility,
  kind: Kind,
  fallback: string,
  help: string,
  support: FlagSupport = "yes",
  why?: string,
): FlagRow<Name, Kind> {
  return { name, visibility, kind, fallback, support, help, ...(why === undefined ? {} : { why }) };
}

/**
 * Marks a flag that should be equal on all members. `doctor` reports a difference as a risk if it can stop writes or
 * backups, and otherwise as a note. A test fails for a flag that is neither marked nor listed there as local.
 */
export function clusterWide<Row extends FlagRow>(ifDifferent: "risk" | "note", flag: Row): Row {
  return { ...flag, ifDifferent };
}

/** Marks a duration or size of cairn's own, so that a bare number below `min` is recognized as a forgotten unit. */
export function needsUnit<Row extends FlagRow>(unitRule: UnitRule, flag: Row): Row {
  return { ...flag, unitRule };
}

export function isSize({ kind }: FlagRow): boolean {
  return kind === "size" || kind === "intSize" || kind === "uintSize";
}

/** Flag with a fixed set of values, the first of which is the default. */
export function wordRow<const Name extends string, const Word extends string>(
  name: Name,
  visibility: Visibility,
  words: readonly Word[],
  help: string,
  support: FlagSupport = "yes",
): FlagRow<Name, "string", Word> {
  return { name, visibility, kind: "string", fallback: words[0]!, support, help, words };
}
