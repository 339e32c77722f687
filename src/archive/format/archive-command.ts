/** Builds the commands that are printed as advice about an archive. */
import { type CommandTarget, printedCommand } from "../../base/printed-command.ts";
import { shellWord } from "../../base/shell-word.ts";

export interface ArchiveTarget extends CommandTarget {
  /** Address of the archive, including its parameters. */
  readonly address: string;
}

/** Returns a command such as `cairn archive promote`, followed by the archive's address and by `args`. */
export function archiveCommand(target: ArchiveTarget, command: string, args: string = ""): string {
  return printedCommand(`${command} ${shellWord(target.address)} ${args}`.trimEnd(), target);
}

export function promoteCommand(target: ArchiveTarget, timeline: string = "NAME"): string {
  return archiveCommand(target, "cairn archive promote", `--timeline ${timeline}`);
}
