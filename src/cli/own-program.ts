/** Finds out how to run another command of this program. */
import { EMBEDDED_PATH } from "../base/self-start.ts";

/** Returns the program and its first arguments. Its name must be `cairn` when it is called. */
export function ownProgram(): readonly string[] {
  return EMBEDDED_PATH.test(Bun.main) ? [process.execPath] : [process.execPath, Bun.main];
}
