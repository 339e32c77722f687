/** Hides the values of flags from those who may not see them. */
import type { Visibility } from "./flag-row.ts";
import { FLAGS } from "./flag-table.ts";

export type Audience = Exclude<Visibility, "secret">;

/** Returns the value of a flag if the audience may see it, and a placeholder otherwise. Unknown flags are hidden. */
export function shownValue<Value>(
  name: string,
  value: Value,
  audience: Audience = "operator",
): Value | "***" {
  const visibility = FLAGS.get(name)?.visibility;
  return visibility === "public" || visibility === audience || value === "" ? value : "***";
}
