/** Opens the archive that a command names, with the keys that its flags give. */

import { type Clock, silentLogger } from "../../io/index.ts";
import { type OpenedArchive, openArchiveAt } from "../../member/archive/index.ts";
import { badArguments, type FlagSet } from "../args/index.ts";
import { memberEndpoint } from "./member-endpoint.ts";

/** Throws ExitError for an address or a key that cannot be used. */
export async function openArchiveOf(
  flags: FlagSet,
  archive: string,
  clock: Clock,
  endpoint: string = flags.text("archive-endpoint"),
): Promise<OpenedArchive> {
  const file = flags.text("archive-key-file");
  const command = flags.text("archive-key-command");
  // A member has the same variables.
  const { ETCD_ARCHIVE_KEY_FILE = "", ETCD_ARCHIVE_KEY_COMMAND = "" } =
    file === "" && command === "" ? process.env : {};
  const place = {
    archive,
    "archive-endpoint": endpoint || memberEndpoint(archive, process.env),
    "archive-key-file": file || ETCD_ARCHIVE_KEY_FILE,
    "archive-key-command": command || ETCD_ARCHIVE_KEY_COMMAND,
  };
  const opened = await openArchiveAt(place, clock, silentLogger, {
    isCommand: true,
    userId: process.getuid?.(),
  });
  return typeof opened === "string" ? badArguments(opened) : opened;
}
