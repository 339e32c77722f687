/** Flags by which commands reach and decrypt an archive, beside its address. */
import { type FlagSet, stringFlag } from "../args/index.ts";
import type { CommandIo } from "../output/index.ts";

export const ACCESS_FLAGS = [
  stringFlag("archive-endpoint", "URL of the archive's store, if not the cloud's default"),
  stringFlag("archive-key-file", "file with the keys of an encrypted archive"),
  stringFlag("archive-key-command", "command that prints the keys of an encrypted archive"),
];

export function warnOfUnusedEndpoint(flags: FlagSet, archive: string, io: CommandIo): void {
  if (flags.text("archive-endpoint") === "" || !archive.startsWith("file:")) return;
  io.stderr.write("Warning: --archive-endpoint has no effect with a file:// archive\n");
}
