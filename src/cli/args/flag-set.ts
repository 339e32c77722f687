/**
 * The flags of a command and their values, parsed by the rules of pflag, the Go library that
 * etcdctl uses: flags anywhere between the arguments, `--name value` and `--name=value`, joined
 * short flags, and `--` to end the flags.
 */

import { parseDurationMs } from "../../base/go-duration.ts";
import { clampToSafe, parseBool, parseInt64, parseUint64 } from "../../base/go-number.ts";
import { goQuoteText } from "../../base/go-quote-text.ts";
import { parseIntegerOrSize } from "../../base/parse-byte-size.ts";
import { isCalledCairn } from "./called-name.ts";
import type { FlagSpec } from "./flag.ts";
import { parseTtlSeconds } from "./ttl-seconds.ts";

const UNIT_PARSERS = { bytes: parseIntegerOrSize, seconds: parseTtlSeconds } as const;

type FlagValue = string | boolean | number | string[];

interface FlagState {
  readonly spec: FlagSpec;
  value: FlagValue;
  changed: boolean;
}

export class FlagSet {
  readonly #flags = new Map<string, FlagState>();
  readonly #shorthands = new Map<string, FlagState>();
  /** Arguments that are not flags, in order. */
  words: string[] = [];
  /** Number of `words` before `--`; -1 when there is no `--`. */
  wordsBeforeDash = -1;

  constructor(specs: readonly FlagSpec[]) {
    for (const spec of specs) {
      const state: FlagState = { spec, value: "", changed: false };
      state.value = initialValue(spec);
      this.#flags.set(spec.name, state);
      if (spec.shorthand !== undefined) this.#shorthands.set(spec.shorthand, state);
    }
  }

  /** Parses all arguments. Returns an error text, or null. */
  parse(args: readonly string[], advise?: (name: string) => string): string | null {
    this.words = [];
    for (let i = 0; i < args.length; i++) {
      const arg = args[i]!;
      if (arg.length < 2 || arg[0] !== "-") {
        this.words.push(arg);
        continue;
      }
      if (arg === "--") {
        this.wordsBeforeDash = this.words.length;
        this.words.push(...args.slice(i + 1));
        return null;
      }
      const next = args[i + 1];
      const result = arg[1] === "-" ? this.#long(arg, next, advise) : this.#short(arg, next);
      if (typeof result === "string") return result;
      if (result.tookNext) i++;
    }
    return null;
  }

  /**
   * Sets one flag, from the command line or an environment variable. Returns an error text, or
   * null.
   */
  set(name: string, text: string): string | null {
    const state = this.#flags.get(name)!;
    const failure = assign(state, text);
    if (failure === null) state.changed = true;
    return failure;
  }

  /** Returns cobra's error for required flags that are not set, or null. */
  missing(): string | null {
    const states = [...this.#flags.values()].filter(
      ({ spec, changed }) => spec.required === true && !changed,
    );
    if (states.length === 0) return null;
    const names = states.map(({ spec }) => `"${spec.name}"`).sort();
    return `required flag(s) ${names.join(", ")} not set`;
  }

  specs(): FlagSpec[] {
    return [...this.#flags.values()].map((state) => state.spec);
  }

  changed(name: string): boolean {
    return this.#flags.get(name)?.changed ?? false;
  }

  text(name: string): string {
    return this.#flags.get(name)!.value as string;
  }

  flag(name: string): boolean {
    return this.#flags.get(name)!.value as boolean;
  }

  /** Like `flag`, but returns undefined unless the flag was given. */
  givenFlag(name: string): boolean | undefined {
    return this.changed(name) ? this.flag(name) : undefined;
  }

  number(name: string): number {
    return this.#flags.get(name)!.value as number;
  }

  list(name: string): string[] {
    return this.#flags.get(name)!.value as string[];
  }

  /** True for a flag that needs no value. Unknown flags are assumed to need one. */
  needsNoValue(name: string): boolean {
    return this.#flags.get(name)?.spec.kind === "bool";
  }

  shorthandNeedsNoValue(letter: string): boolean {
    return this.#shorthands.get(letter)?.spec.kind === "bool";
  }

  #long(
    arg: string,
    next: string | undefined,
    advise?: (name: string) => string,
  ): string | { tookNext: boolean } {
    const body = arg.slice(2);
    if (body[0] === "-" || body[0] === "=") return `bad flag syntax: ${arg}`;
    const equals = body.indexOf("=");
    const name = equals < 0 ? body : body.slice(0, equals);
    const state = this.#flags.get(name);
    if (state === undefined) return `unknown flag: --${name}${advise ? `; ${advise(name)}` : ""}`;
    if (equals >= 0) return this.#take(state, body.slice(equals + 1), false);
    if (state.spec.kind === "bool") return this.#take(state, "true", false);
    if (next === undefined) return `flag needs an argument: ${arg}`;
    return this.#take(state, next, true);
  }

  #short(arg: string, next: string | undefined): string | { tookNext: boolean } {
    let letters = arg.slice(1);
    while (letters !== "") {
      const letter = String.fromCodePoint(letters.codePointAt(0)!);
      const state = this.#shorthands.get(letter);
      if (state === undefined) return `unknown shorthand flag: '${letter}' in -${letters}`;
      const rest = letters.slice(letter.length);
      if (rest.length > 1 && rest[0] === "=") return this.#take(state, rest.slice(1), false);
      if (state.spec.kind !== "bool") {
        if (rest !== "") return this.#take(state, rest, false);
        if (next === undefined) return `flag needs an argument: '${letter}' in -${letters}`;
        return this.#take(state, next, true);
      }
      const result = this.#take(state, "true", false);
      if (typeof result === "string") return result;
      letters = rest;
    }
    return { tookNext: false };
  }

  #take(state: FlagState, text: string, tookNext: boolean): string | { tookNext: boolean } {
    const failure = assign(state, text);
    if (failure === null) {
      state.changed = true;
      return { tookNext };
    }
    const { name, shorthand } = state.spec;
    const shown = shorthand === undefined ? `--${name}` : `-${shorthand}, --${name}`;
    return `invalid argument ${goQuoteText(text)} for "${shown}" flag: ${failure}`;
  }
}

function initialValue(spec: FlagSpec): FlagValue {
  const state: FlagState = { spec, value: "", changed: false };
  assign(state, spec.default);
  return state.value;
}

function assign(state: FlagState, text: string): string | null {
  switch (state.spec.kind) {
    case "string":
      state.value = text;
      return null;
    case "bool": {
      const parsed = parseBool(text);
      if ("failure" in parsed) return parsed.failure;
      state.value = parsed.value;
      return null;
    }
    case "int64":
    case "uint64": {
      const parseInteger = state.spec.kind === "int64" ? parseInt64 : parseUint64;
      const parse = (digits: string) => parseInteger(digits, 0);
      const { unit } = state.spec;
      const parsed = unit === undefined ? parse(text) : UNIT_PARSERS[unit](text, parse);
      if ("failure" in parsed) return parsed.failure;
      state.value = clampToSafe(parsed.value);
      return null;
    }
    case "duration": {
      const parsed = parseDurationMs(text);
      if ("failure" in parsed) return isCalledCairn() ? durationAdvice(text) : parsed.failure;
      state.value = parsed.value;
      return null;
    }
    case "list": {
      const items = text === "" ? [] : text.split(",").map(unquoteListItem);
      state.value = state.changed ? [...(state.value as string[]), ...items] : items;
      return null;
    }
  }
}

function durationAdvice(text: string): string {
  return /^\d+(\.\d+)?$/.test(text)
    ? `missing unit; write ${text}s for seconds or ${text}m for minutes`
    : "expected a duration, such as 90s, 15m or 7d";
}

/** List values are separated by commas; an item with a comma stands in double quotes. */
function unquoteListItem(item: string): string {
  const quoted = /^"(.*)"$/s.exec(item);
  return quoted ? quoted[1]!.replaceAll('""', '"') : item;
}
