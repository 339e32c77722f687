/** Log of the file tools: lines on standard error in the format of etcdutl. */

import { consoleLine, type LogLine } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";

export type ToolLog = (
  message: string,
  fields?: LogLine["fields"],
  level?: "info" | "warn",
) => void;

export function toolLog({ clock, io }: UtilityContext, caller: string): ToolLog {
  return (message, fields = [], level = "info") => {
    io.stderr.write(consoleLine(clock.wallMs(), { level, caller, message, fields }));
  };
}
