/** The keys that `diff` and `undelete` select. */
import type { KeyRange } from "../../../base/bytes.ts";
import { badArguments, type FlagSet } from "../../args/index.ts";
import { goQuoteText } from "../../output/index.ts";
import { prefixRange, singleKey } from "../../output/key-range.ts";
import type { PastState } from "./past-state.ts";

/** Reads the argument of commands that take a key or a prefix. */
export function rangeOf(flags: FlagSet, command: string): KeyRange {
  const { words } = flags;
  if (words.length !== 1)
    badArguments(`${command} requires exactly one key, or one prefix with --prefix`);
  return flags.flag("prefix") ? prefixRange(words[0]!) : singleKey(words[0]!);
}

export async function hasKeys(state: PastState, range: KeyRange): Promise<boolean> {
  const { kvs } = await state.range({ ...range, keys_only: true, limit: 1 });
  return kvs.length > 0;
}

/** Explains that the selection was empty at the revisions that `when` names. */
export function noKeyText(key: string, isPrefix: boolean, when: string): string {
  const name = goQuoteText(key);
  return isPrefix
    ? `no key with the prefix ${name} existed at ${when}`
    : `no key named ${name} existed at ${when} (--prefix selects all keys that begin with it)`;
}
