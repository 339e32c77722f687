/** Entry point of `cairn archive`: shows, checks and prunes the archive of a cluster. */
import { BunClock } from "../../io/bun/index.ts";
import {
  type Command,
  cobraHelp,
  helpCommand,
  type Program,
  runCommand,
  stringFlag,
} from "../args/index.ts";
import type { CommandIo } from "../output/index.ts";
import { ACCESS_FLAGS } from "./access-flags.ts";
import { listArchive, pruneArchive, rehearseRestore, verifyArchive } from "./commands.ts";
import type { ArchiveContext } from "./context.ts";
import { rehearseCommand } from "./rehearse-command.ts";

const root: Command<ArchiveContext> = {
  name: "cairn archive",
  short: "Shows, checks and prunes the archive of a cluster",
  flags: ACCESS_FLAGS.map((flag) => ({ ...flag, persistent: true })),
  commands: [
    {
      name: "list",
      usage: "<archive>",
      short: "Shows which moments an archive holds, and its size",
      wordCount: 1,
      run: listArchive,
    },
    {
      name: "verify",
      usage: "<archive>",
      short: "Reads all objects of an archive and names what is damaged or missing",
      wordCount: 1,
      run: verifyArchive,
    },
    { ...rehearseCommand, run: rehearseRestore },
    {
      name: "prune",
      usage: "<archive> --keep {duration}",
      short: "Removes what no moment in the kept time needs",
      wordCount: 1,
      flags: [
        {
          ...stringFlag("keep", "how far back the archive must reach, such as 30d"),
          required: true,
        },
      ],
      run: pruneArchive,
    },
    helpCommand(
      () => archiveProgram,
      (context) => context.io,
    ),
  ],
};

const archiveProgram: Program<ArchiveContext> = {
  root,
  helpText: cobraHelp,
  usageStream: "stderr",
  complainsOnce: true,
};

/** Runs a command from the arguments after `archive` and returns the exit code. */
export function runArchive(args: readonly string[], io: CommandIo): Promise<number> {
  return runCommand(archiveProgram, args, { io, clock: new BunClock() }, io);
}
