/** Parses a comparison of a transaction: target("key") operator "value", such as ver("a") > "1". */
import { CompareCompareResult, CompareCompareTarget, type CompareInit } from "../../api/index.ts";
import { goQuote } from "../../base/go-quote.ts";
import { clampToSafe, parseInt64 } from "../args/index.ts";
import { argumentOfBytes, goQuoteText, goUnquote } from "../output/index.ts";
import { trimSpace } from "./split-words.ts";

const RESULTS: Readonly<Record<string, number>> = {
  "=": CompareCompareResult.EQUAL,
  "!=": CompareCompareResult.NOT_EQUAL,
  ">": CompareCompareResult.GREATER,
  "<": CompareCompareResult.LESS,
};

type Target = "version" | "create_revision" | "mod_revision" | "value" | "lease";

const TARGETS: Readonly<Record<string, Target>> = {
  ver: "version",
  version: "version",
  c: "create_revision",
  create: "create_revision",
  m: "mod_revision",
  mod: "mod_revision",
  val: "value",
  value: "value",
  lease: "lease",
};

const TARGET_NUMBERS: Readonly<Record<Target, number>> = {
  version: CompareCompareTarget.VERSION,
  create_revision: CompareCompareTarget.CREATE,
  mod_revision: CompareCompareTarget.MOD,
  value: CompareCompareTarget.VALUE,
  lease: CompareCompareTarget.LEASE,
};

/** Returns the comparison and the text that follows it, or an error. */
export function parseCompare(
  line: string,
): { compare: CompareInit; unused: string } | { failure: string } {
  const parenthesis = line.indexOf("(");
  if (parenthesis < 0) return { failure: `malformed comparison: ${line}` };
  const word = line.slice(0, parenthesis);
  const parts = scan(trimSpace(line.slice(parenthesis + 1)));
  if (parts.value === null) {
    const key = goQuote(parts.key ?? new Uint8Array(0));
    const got = `${word}(${key}) ${parts.operator ?? ""} ${goQuoteText("")}`;
    return { failure: `malformed comparison: ${line}; got ${got}` };
  }
  const target = Object.hasOwn(TARGETS, word) ? TARGETS[word] : undefined;
  if (target === undefined) {
    return { failure: `malformed comparison: ${line} (unknown target ${word})` };
  }
  const operand = operandOf(target, parts.value);
  if (operand === null) return { failure: `invalid txn compare request: ${line}` };
  const result = Object.hasOwn(RESULTS, parts.operator) ? RESULTS[parts.operator] : undefined;
  if (result === undefined) {
    return { failure: `malformed comparison: ${line} (unknown operator ${parts.operator})` };
  }
  return {
    compare: { key: parts.key, result, target: TARGET_NUMBERS[target], ...operand },
    unused: parts.unused,
  };
}

function operandOf(target: Target, value: Uint8Array): CompareInit | null {
  if (target === "value") return { value };
  const parsed = parseInt64(argumentOfBytes(value), target === "lease" ? 16 : 10);
  if ("failure" in parsed) return null;
  if (target === "lease") return { lease: parsed.value };
  return { [target]: clampToSafe(parsed.value) };
}

type Scanned =
  | { key: Uint8Array; operator: string; value: Uint8Array; unused: string }
  | { key: Uint8Array | null; operator: string | null; value: null };

/**
 * Parses `"key") operator "value"` up to the first error. The operator must have spaces around it.
 */
function scan(text: string): Scanned {
  const key = goUnquote(text);
  if (key.kind !== "ok") return { key: null, operator: null, value: null };
  const rest = text.slice(key.length);
  const middle = /^\)\p{White_Space}+(\P{White_Space}+)/u.exec(rest);
  if (middle === null) return { key: key.bytes, operator: null, value: null };
  const operator = middle[1]!;
  const last = trimSpace(rest.slice(middle[0].length));
  const value = goUnquote(last);
  if (value.kind !== "ok") return { key: key.bytes, operator, value: null };
  return {
    key: key.bytes,
    operator,
    value: value.bytes,
    unused: trimSpace(last.slice(value.length)),
  };
}
