/** Reads the settings of a member that runs inside another program, and so ignores the environment. */
import { ConfigProblem, type MadeConfig } from "../../member/settings/index.ts";
import { parseArguments } from "./parse-arguments.ts";
import { configOf, settingsOf } from "./settings-of.ts";

export async function settingsFrom(args: readonly string[]): Promise<MadeConfig | ConfigProblem> {
  const line = parseArguments(args);
  if (line instanceof ConfigProblem) return line;
  const given = await settingsOf(line, {});
  return given instanceof ConfigProblem ? given : configOf(given);
}
