import { type ArchiveTarget, archiveCommand } from "../format/archive-command.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import type { Mark } from "../format/log-object.ts";

/** The place up to which a replay could read a log. */
export interface LogBreak {
  /** Names the corrupt or missing object. */
  readonly cause: string;
  readonly timeline: string;
  /** Last entry that can be restored, or 0 if there is none, with the latest known time and revision. */
  readonly mark: Mark;
}

/** A restore needs a corrupt or missing log object. The message advises a command for the state before it. */
export class BrokenLog extends ArchiveProblem {
  readonly logBreak: LogBreak;

  /** A single member needs a rollback, because it cannot use a restored directory if it has no disk. */
  constructor(target: ArchiveTarget, logBreak: LogBreak, advisesRollback: boolean) {
    super(`${logBreak.cause}. ${adviceFor(target, logBreak, advisesRollback)}`);
    this.logBreak = logBreak;
  }
}

function adviceFor(
  target: ArchiveTarget,
  { timeline, mark }: LogBreak,
  advisesRollback: boolean,
): string {
  if (mark.index === 0) return `Timeline ${timeline} has no earlier state that can be restored`;
  const time = new Date(mark.wallMs).toISOString();
  const loss = `without the writes after revision ${mark.revision} (${time})`;
  // Later users cannot be read either, so both commands would stop to ask for this flag.
  const state = `--timeline ${timeline} --entry ${mark.index} --with-users`;
  if (advisesRollback) {
    const rollback = archiveCommand(target, "cairn archive rollback", `${state} --yes`);
    return `To let a single member continue ${loss}, including any changes of users, run: ${rollback}`;
  }
  const restore = archiveCommand(target, "cairn util restore --from", `${state} --data-dir DIR`);
  return (
    `In cairn ctl, --timeline ${timeline} --at ${mark.revision} selects the state ${loss}. ` +
    `To restore it into a new directory, without later changes of users, run: ${restore}`
  );
}
