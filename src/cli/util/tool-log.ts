/** Log of the file tools: lines on standard error in the format of etcdutl. */
import type { CommandLog } from "../../storage/offline/index.ts";
import { consoleLine } from "../output/index.ts";
import type { UtilityContext } from "./context.ts";

export function toolLog({ clock, io }: UtilityContext, caller: string): CommandLog {
  return (message, fields = []) => {
    io.stderr.write(consoleLine(clock.wallMs(), { level: "info", caller, message, fields }));
  };
}
