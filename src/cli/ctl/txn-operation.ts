/**
 * Parses an operation of a transaction: put, get or del, with the arguments and flags of the
 * commands.
 */
import type { RequestOpInit } from "../../api/index.ts";
import {
  type Command,
  checkArguments,
  cobraHelp,
  FlagSet,
  findCommand,
  localFlags,
} from "../args/index.ts";
import type { ControlContext } from "./context.ts";
import { delCommand, delRequest, waitForSecondThoughts } from "./del-command.ts";
import { getCommand, getRequest } from "./get-command.ts";
import { ARCHIVE_FLAGS } from "./past/moment.ts";
import { putCommand, putRequest } from "./put-command.ts";
import { splitWords } from "./split-words.ts";

const NO_INPUT = new Uint8Array(0);
const PAST_FLAGS = ["at", ...ARCHIVE_FLAGS.map(({ name }) => name)];

/** Accepts only these three commands and no global flags. */
const ROOT: Command<ControlContext> = {
  name: "",
  short: "",
  commands: [putCommand, getCommand, delCommand],
};

export async function parseOperation(
  line: string,
  context: ControlContext,
): Promise<{ operation: RequestOpInit } | { failure: string }> {
  const words = splitWords(line);
  if (words === null) return { failure: "invalid syntax" };
  if (words.length < 2) return { failure: `invalid txn compare request: ${line}` };
  const refused = { failure: `invalid txn request: ${line}` };
  const found = findCommand(ROOT, words);
  const command = found.path[1];
  if (found.failure !== null || command === undefined) return refused;
  const flags = new FlagSet(localFlags(found.path));
  if (flags.parse(found.args) !== null || flags.flag("help")) {
    context.io.stderr.write(`${cobraHelp(found.path)}\n`);
    return refused;
  }
  checkArguments(command, flags, context.io);
  switch (command) {
    case putCommand:
      if (flags.changed("ttl"))
        return { failure: "--ttl is not supported in a transaction; use --lease" };
      return { operation: { request_put: putRequest(flags, NO_INPUT) } };
    case getCommand:
      if (PAST_FLAGS.some((name) => flags.changed(name))) {
        return {
          failure:
            "--at and archives are not supported in a transaction; use --rev to read an earlier revision",
        };
      }
      return { operation: { request_range: getRequest(flags) } };
    default: {
      const operation = { request_delete_range: delRequest(flags) };
      await waitForSecondThoughts(context, flags);
      return { operation };
    }
  }
}
