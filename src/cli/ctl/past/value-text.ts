/** Values and their changes for people. Loaded on demand, because the table of Kubernetes' fields is large. */
import type { KeyValue } from "../../../api/index.ts";
import { runSteps } from "../../../base/budget.ts";
import {
  CHANGE_LIMITS,
  readableValue,
  readManagers,
  writerOf,
} from "../../../inspect/kubernetes/index.ts";
import { plainLine } from "../../output/plain-line.ts";
import { lineDiff } from "./line-diff.ts";

/** Returns the name of the program that wrote an object of Kubernetes, or "" if it is not known. */
export function writerText(before: KeyValue | undefined, after: KeyValue): string {
  if (before === undefined && after.version !== 1) return "";
  const old = before === undefined ? [] : runSteps(readManagers(before.value));
  return plainLine(writerOf(old, runSteps(readManagers(after.value))));
}

/** Returns the changed lines of a value. A missing one has no lines. */
export function valueDiff(before: KeyValue | undefined, after: KeyValue | undefined): string[] {
  // Objects show the revision, which always differs.
  const { mod_revision } = (after ?? before)!;
  const linesOf = (kv: KeyValue | undefined): string[] => {
    if (kv === undefined || kv.value.length === 0) return [];
    const text = readableValue({ value: kv.value, mod_revision }, false, CHANGE_LIMITS);
    return text.replace(/\n$/, "").split("\n");
  };
  return lineDiff(linesOf(before), linesOf(after)).map(plainLine);
}
