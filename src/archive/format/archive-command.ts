/** Builds the commands that are printed as advice about an archive. */

import {
  type CommandTarget,
  printedCommand,
  UNKNOWN_ENDPOINTS,
} from "../../base/printed-command.ts";
import { rebuildAdvice } from "../../base/recovery-advice.ts";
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

/** Returns the procedure that rebuilds a cluster from the archive. The reader has to name the new cluster. */
export function rebuildFrom({ address, flags, variables }: ArchiveTarget): string {
  const target = { flags: { ...flags, ...UNKNOWN_ENDPOINTS.flags }, variables: variables ?? {} };
  return rebuildAdvice(`--from ${shellWord(address)}`, target);
}
