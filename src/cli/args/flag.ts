/** Definition of a flag: names, kind, default and help text. The values of a run are in FlagSet. */
export type FlagKind = "bool" | "string" | "int64" | "uint64" | "duration" | "list";

export interface FlagSpec {
  readonly name: string;
  readonly shorthand?: string;
  readonly kind: FlagKind;
  /** Default value, in command-line form. */
  readonly default: string;
  readonly usage: string;
  /** True when subcommands accept the flag, too. */
  readonly persistent?: boolean;
  /** True when the command refuses to run without the flag. */
  readonly required?: boolean;
  /** Unit of an integer flag, which then also accepts a size such as 4MiB, or a duration such as 5m. */
  readonly unit?: "bytes" | "seconds";
  /** True if the value must not be printed. */
  readonly isSecret?: boolean;
}

export function boolFlag(name: string, usage: string, value = false): FlagSpec {
  return { name, kind: "bool", default: String(value), usage };
}

export function stringFlag(name: string, usage: string, value = ""): FlagSpec {
  return { name, kind: "string", default: value, usage };
}

export function int64Flag(name: string, usage: string): FlagSpec {
  return { name, kind: "int64", default: "0", usage };
}

export function uint64Flag(name: string, usage: string): FlagSpec {
  return { name, kind: "uint64", default: "0", usage };
}

export function sizeFlag(name: string, usage: string, bytes = 0): FlagSpec {
  return { name, kind: "int64", default: String(bytes), usage, unit: "bytes" };
}

export function secretFlag(name: string, usage: string): FlagSpec {
  return { name, kind: "string", default: "", usage, isSecret: true };
}

export function durationFlag(name: string, usage: string, value: string): FlagSpec {
  return { name, kind: "duration", default: value, usage };
}
