/**
 * `txn`: reads comparisons and two lists of operations from standard input and runs them as one
 * transaction.
 */
import type { CompareInit, RequestOpInit, TxnRequestInit } from "../../api/index.ts";
import {
  badArguments,
  boolFlag,
  type Command,
  ExitCode,
  ExitError,
  isCalledCairn,
  warnOfIgnored,
} from "../args/index.ts";
import { type InputReader, readerOf } from "../output/index.ts";
import type { ControlContext } from "./context.ts";
import { withSession } from "./session.ts";
import { trimSpace } from "./split-words.ts";
import { parseCompare } from "./txn-compare.ts";
import { parseOperation } from "./txn-operation.ts";

const INCOMPLETE =
  "the comparisons, the success requests and the failure requests must each end with an empty line; nothing was sent";

export const txnCommand: Command<ControlContext> = {
  name: "txn",
  usage: "[options]",
  short: "Runs several requests as one transaction",
  long: [
    "Reads three sections from standard input: the comparisons, the requests to run if all of them hold,",
    "and the requests to run otherwise. Each section has one item per line, and ends with an empty line,",
    "even if it has no items.",
    "",
    'A comparison has the form TARGET("key") OPERATOR "value". The targets are value, version, create, mod',
    "and lease, and the operators are =, !=, < and >. A request is a get, put or del command. Put words that",
    "contain spaces in quotes.",
    "",
    `  printf '%s\\n' 'value("color") = "red"' '' 'put color "dark blue"' '' 'get color' '' | etcdctl txn`,
  ].join("\n"),
  flags: [
    {
      ...boolFlag("interactive", "print a prompt before each part of the transaction"),
      shorthand: "i",
    },
  ],
  async run(context, flags) {
    if (flags.words.length > 0) {
      badArguments("txn command does not accept argument");
    }
    const request = await readTransaction(context, flags.flag("interactive"));
    await withSession(context, flags, async ({ client, printer }) => {
      const response = await client.kv.txn(request);
      context.io.stdout.write(printer.txn(response));
    });
  },
};

async function readTransaction(
  context: ControlContext,
  interactive: boolean,
): Promise<TxnRequestInit> {
  const { io } = context;
  const lines = readerOf(io.stdin);
  const prompt = (text: string) => {
    if (interactive) io.stdout.write(`${text}\n`);
  };
  prompt("compares:");
  const compare: CompareInit[] = [];
  for await (const line of section(lines)) {
    const parsed = parseCompare(line);
    if ("failure" in parsed) return refuse(parsed.failure);
    if (parsed.unused !== "") warnOfIgnored(io, [parsed.unused]);
    compare.push(parsed.compare);
  }
  prompt("success requests (get, put, del):");
  const success = await readOperations(lines, context);
  prompt("failure requests (get, put, del):");
  const failure = await readOperations(lines, context);
  return { compare, success, failure };
}

async function readOperations(
  lines: InputReader,
  context: ControlContext,
): Promise<RequestOpInit[]> {
  const operations: RequestOpInit[] = [];
  for await (const line of section(lines)) {
    const parsed = await parseOperation(line, context);
    if ("failure" in parsed) return refuse(parsed.failure);
    operations.push(parsed.operation);
  }
  return operations;
}

/** Reads lines up to an empty line. An earlier end of the input is an error. */
async function* section(lines: InputReader): AsyncGenerator<string, void, void> {
  for (;;) {
    const line = await lines.line();
    if (line === null) refuse(isCalledCairn() ? `EOF: ${INCOMPLETE}` : "EOF");
    // `trimStart` also removes the byte order mark that Windows programs write.
    const trimmed = trimSpace(line.trimStart());
    if (trimmed === "") return;
    yield trimmed;
  }
}

function refuse(message: string): never {
  throw new ExitError(ExitCode.invalidInput, message);
}
