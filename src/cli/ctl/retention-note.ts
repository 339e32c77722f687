/** Explains the retention after `config set`, because its meaning depends on a second setting. */

import type { Setting } from "../../api/index.ts";
import { type CommandTarget, printedCommand } from "../../base/printed-command.ts";
import { retentionWarning } from "../../member/settings/index.ts";

/** Returns null if the retention is off, or is a duration in periodic mode. */
export function retentionNote(settings: readonly Setting[], target: CommandTarget): string | null {
  const mode = settings.find(({ name }) => name === "auto-compaction-mode");
  const retention = settings.find(({ name }) => name === "auto-compaction-retention");
  if (mode === undefined || retention === undefined) return null;
  const modeInUse = mode.value || mode.flag;
  const amount = retention.value || retention.flag;
  const warning = retentionWarning(modeInUse, amount);
  if (warning !== null) return `Warning: ${warning}`;
  if (!/^\+?0*[1-9]\d*$/.test(amount)) return null;
  const unit = modeInUse === "revision" ? "revisions" : "hours";
  const note = `Note: the retention of ${amount} counts ${unit}, because auto-compaction-mode is ${modeInUse}`;
  if (mode.value !== "") return note;
  const command = printedCommand(`cairn ctl config set auto-compaction-mode ${modeInUse}`, target);
  return `${note} on this member. To use that mode on all members, run: ${command}`;
}
