/**
 * Ends the process after an uncaught error, with a log line: damaged data in a file, or a bug. A
 * member that continued could serve wrong data or acknowledge writes that it does not keep.
 */

import { TakenOver } from "../../archive/index.ts";
import { UNARCHIVED_STOP } from "../../base/embedding-messages.ts";
import { NewerFormat } from "../../base/newer-format.ts";
import { TreeDamage } from "../../bbolt/index.ts";
import { DatabaseDamage } from "../../database/index.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import { DiskError } from "../../io/index.ts";
import { SplitFromCluster, UnarchivedWrites } from "../../member/index.ts";
import { ForkedHistory, LostLog } from "../../raft/index.ts";
import { UnknownEtcdVersion } from "../../state/machine/index.ts";
import { StartProblem } from "../../storage/index.ts";
import { WalDamage } from "../../wal/index.ts";
import { withManualPaths } from "../manual-path.ts";
import { EXIT_FAILED } from "./refuse.ts";

export const DAMAGED_DATA =
  "this member's data is corrupt; exiting to avoid serving incorrect data";

const EXIT_OF_QUIT = 2;
const AFTER_FORK =
  "decide which history to keep; stop the members that have a different history, and start the rest; then run " +
  "`cairn util repair --from-peers --replace=member` for each stopped member (docs/guides/recovery.md)";

const AFTER_LOSS =
  "to rejoin as a new member, run `cairn ctl --endpoints URLS member replace` " +
  "with this member's ID, then start this member with " +
  "an empty data directory and --initial-cluster-state=existing " +
  "(docs/guides/recovery.md, Replace a lost member). If you have just restored this member, and want " +
  "to keep the restore, stop all members, and restore each with a new --initial-cluster-token";

/**
 * Installs the handlers and returns the function that ends the process. An uncaught error does not
 * end it if `isContained` returns true.
 */
export function dieOfFaults(
  log: RootLogger,
  isContained: (error: unknown) => boolean = () => false,
  onFatal: (reason: string) => void = () => {},
): (error: unknown) => never {
  const fatal = (
    text: string,
    fields: { readonly error: string } & Record<string, string>,
  ): void => {
    log.fatal(text, fields);
    try {
      onFatal(`${text} (${fields.error.split("\n", 1)[0]})`);
    } catch {
      // The member may be in any state, and nothing must keep the process from exiting.
    }
  };
  const die = (error: unknown): never => {
    if (error instanceof DiskError) {
      fatal("disk operation failed; exiting to avoid acknowledging writes that are not durable", {
        operation: error.operation,
        path: error.path,
        error: error.message,
      });
    } else if (isDamage(error)) {
      const fields = { error: error.message };
      fatal(DAMAGED_DATA, fields);
    } else if (error instanceof NewerFormat) {
      fatal("this member's data requires a newer version of cairn", { error: error.message });
    } else if (error instanceof UnknownEtcdVersion) {
      fatal("cannot determine which etcd version last used this data directory", {
        error: error.message,
      });
    } else if (error instanceof TakenOver) {
      fatal(
        "this member was replaced by another instance; exiting to avoid acknowledging further writes",
        {
          error: error.message,
        },
      );
    } else if (error instanceof SplitFromCluster) {
      fatal("this member lacks its cluster's data; exiting", { error: error.message });
    } else if (error instanceof StartProblem) {
      fatal("failed to restart the member", { error: error.message });
    } else if (error instanceof UnarchivedWrites) {
      fatal(UNARCHIVED_STOP, { error: error.message });
    } else if (error instanceof ForkedHistory) {
      const fields = { error: error.message, "what-to-do": withManualPaths(AFTER_FORK) };
      fatal(
        "two members have diverging histories; exiting to avoid overwriting either history",
        fields,
      );
    } else if (error instanceof LostLog) {
      const fields = { error: error.message, "what-to-do": withManualPaths(AFTER_LOSS) };
      fatal(
        "this member has lost log entries that it acknowledged; exiting to avoid further data loss",
        fields,
      );
    } else {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      fatal("internal error; exiting to avoid serving incorrect data", { error: text });
    }
    process.exit(EXIT_FAILED);
  };
  for (const event of ["uncaughtException", "unhandledRejection"] as const) {
    process.removeAllListeners(event);
    process.on(event, (error: unknown) => {
      if (!isContained(error)) die(error);
    });
  }
  return die;
}

/** SIGQUIT ends the process at once, like a crash and with etcd's exit code. */
export function dieOfQuit(log: RootLogger): void {
  process.on("SIGQUIT", () => {
    log.fatal("received signal; exiting without a graceful shutdown", { signal: "quit" });
    process.exit(EXIT_OF_QUIT);
  });
}

export function isDamage(error: unknown): error is WalDamage | TreeDamage | DatabaseDamage {
  return (
    error instanceof WalDamage || error instanceof TreeDamage || error instanceof DatabaseDamage
  );
}
