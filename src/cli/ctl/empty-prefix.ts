/** Guards commands that delete or open keys against the empty prefix that an unset shell variable leaves. */
import { badArguments, type FlagSet, isCalledEtcdctl } from "../args/index.ts";

/** Rejects --prefix with an empty key, except under the name etcdctl, whose manual selects all keys that way. */
export function rejectEmptyPrefix(
  flags: FlagSet,
  key: string,
  advice = 'to select all keys, use --from-key "" instead',
): void {
  if (key !== "" || !flags.flag("prefix") || isCalledEtcdctl()) return;
  badArguments(`the prefix is empty; ${advice}`);
}
