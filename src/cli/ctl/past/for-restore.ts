import type { FlagSet } from "../../args/index.ts";

/** Returns whether the flags are those of `restore --at`, whose messages must not name the flags of other commands. */
export function isForRestore(flags: FlagSet): boolean {
  return flags.specs().some(({ name }) => name === "snapshot");
}
