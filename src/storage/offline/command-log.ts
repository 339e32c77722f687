import type { LogFields, Logger } from "../../io/index.ts";

/** Reports the progress of a command, which chooses the format and the output. */
export type CommandLog = (
  message: string,
  fields?: readonly (readonly [name: string, value: string | number])[],
) => void;

export function loggerOf(log: CommandLog): Logger {
  const say = (message: string, fields: LogFields = {}): void => {
    log(
      message,
      Object.entries(fields).map(([name, value]) => [name, String(value)] as const),
    );
  };
  return { debug: say, info: say, warn: say, error: say };
}
