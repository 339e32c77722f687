/** Context of the etcdctl commands: streams, environment, clock and disk. */
import { BunDisk } from "../../io/bun/index.ts";
import type { Clock, Disk, NewDigest } from "../../io/index.ts";
import type { CommandIo, Environment, LogLine, OutputVersion } from "../output/index.ts";
import { logLine } from "../output/index.ts";

export interface ControlContext {
  readonly io: CommandIo;
  readonly environment: Environment;
  readonly output: OutputVersion;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly newDigest: NewDigest;
  /** Calls `stop` at each SIGINT or SIGTERM, and at SIGHUP. The returned function removes the handlers. */
  readonly onInterrupt: (stop: (signal: NodeJS.Signals) => void) => () => void;
}

/**
 * Makes new files belong to the owner of the member's directory, also when root runs the command.
 * etcdutl does the same.
 */
export function onMemberFiles(context: ControlContext): ControlContext {
  return { ...context, disk: new BunDisk({ keepsOwners: true }) };
}

/** Writes a JSON log line to standard error. */
export function logTo(context: ControlContext, line: LogLine): void {
  context.io.stderr.write(logLine(context.clock.wallMs(), line));
}
