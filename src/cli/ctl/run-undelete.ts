/** Opens the states that `undelete` and `restore --at` compare, and writes their difference back. */
import type { KeyRange } from "../../base/bytes.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import { changedKeys } from "./past/compare-states.ts";
import { LaterWrites } from "./past/later-writes.ts";
import { type Moment, NOW } from "./past/moment.ts";
import { PastState } from "./past/past-state.ts";
import type { UndeleteOptions } from "./past/undelete-options.ts";
import type { States } from "./past/write-again.ts";
import type { Session } from "./session.ts";
import { runAsJson, runAsText } from "./undelete-report.ts";

const BEFORE_FIRST_WRITE =
  "the time precedes the first write, so all selected keys would be deleted; " +
  "choose a later time, or pass --at 1 if you intend that";
const ARCHIVE_FLAG = { undelete: "archive", restore: "from" };

/** `flags` supply only what both commands have: the confirmation, the output format and the access to an archive. */
export async function runUndelete(
  session: Session,
  flags: FlagSet,
  options: UndeleteOptions,
  beforePreview?: (states: States) => Promise<void>,
): Promise<void> {
  const { range, moment, revert } = options;
  const open = (at: Moment): Promise<PastState> =>
    PastState.open(session, flags, at, { archiveFlag: ARCHIVE_FLAG[options.command] });
  const past = await open(moment);
  const now = await open(NOW);
  let reverted: PastState | undefined;
  try {
    if (options.exact && "wallMs" in moment && past.revision === 1) {
      throw new ExitError(ExitCode.error, BEFORE_FIRST_WRITE);
    }
    if (revert !== null) {
      reverted = await open({ revision: revert });
      await checkSpan(range, past, reverted);
    }
    const laterWrites =
      reverted && !options.overwrite
        ? new LaterWrites(session, flags, range, { past, reverted, now })
        : undefined;
    const states = { past, now, reverted, laterWrites };
    await beforePreview?.(states);
    const run = flags.text("write-out") === "json" ? runAsJson : runAsText;
    await run(session, flags, options, states);
  } finally {
    await past.close();
    await now.close();
    await reverted?.close();
  }
}

/** Rejects revisions that did not change the selection, so that a typo does not pass for a repair. */
async function checkSpan(range: KeyRange, past: PastState, reverted: PastState): Promise<void> {
  const [from, to] = [past.revision, reverted.revision];
  if (from === 0 || from >= to) badArguments("--at must be earlier than --revert");
  if (!(await changedKeys(past, reverted, range).next()).done) return;
  const span = from + 1 === to ? `revision ${to}` : `revisions ${from + 1} to ${to}`;
  const advice = '"history --prefix" shows the revisions that did';
  throw new ExitError(ExitCode.error, `${span} did not change the selected keys; ${advice}`);
}
