/**
 * Runs the real etcdctl as a process and this one inside the test, with the same arguments, and
 * returns both results.
 */
import { spawn } from "node:child_process";
import { OUTPUT_OF_REFERENCE } from "../../../../test/support/cairn-command.ts";
import { referenceProgram } from "../../../../test/support/reference.ts";
import { runControl } from "../run-control.ts";
import { normalOutput } from "./normal-output.ts";

export interface Outcome {
  readonly stdout: string;
  readonly stderr: string;
  readonly code: number | null;
}

export interface Invocation {
  readonly args: readonly string[];
  readonly input?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly directory?: string;
}

export function runReference(invocation: Invocation, endpoint: string): Promise<Outcome> {
  return new Promise((resolve) => {
    const child = spawn(referenceProgram("etcdctl"), [...invocation.args], {
      cwd: invocation.directory,
      env: environmentOf(invocation, endpoint),
    });
    const out: Uint8Array[] = [];
    const err: Uint8Array[] = [];
    child.stdout.on("data", (chunk) => out.push(chunk));
    child.stderr.on("data", (chunk) => err.push(chunk));
    child.stdin.on("error", () => {}); // the program may end before it reads its input
    child.stdin.end(invocation.input ?? "");
    child.on("close", (code) => resolve(outcome(invocation, out, err, code)));
  });
}

export async function runOurs(invocation: Invocation, endpoint: string): Promise<Outcome> {
  const out: Uint8Array[] = [];
  const err: Uint8Array[] = [];
  const input = Buffer.from(invocation.input ?? "");
  const code = await runControl(
    [OUTPUT_OF_REFERENCE, ...invocation.args],
    environmentOf(invocation, endpoint),
    {
      stdin: chunks(input),
      stdout: { write: (data) => out.push(Buffer.from(data)) },
      stderr: { write: (data) => err.push(Buffer.from(data)) },
    },
  );
  return outcome(invocation, out, err, code);
}

async function* chunks(input: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
  if (input.length > 0) yield input;
}

function environmentOf(invocation: Invocation, endpoint: string): Record<string, string> {
  const named = invocation.args.some((arg) => arg.startsWith("--endpoints"));
  return {
    PATH: process.env.PATH ?? "",
    ...(named ? {} : { ETCDCTL_ENDPOINTS: endpoint }),
    ...invocation.environment,
  };
}

const HEADER_TAG = 0x0a;
const LEADER_ID_TAG = 0x28;

/** Removes the last field of a response's header if it is `leader_id`, which etcd sends only since 3.8. */
function withoutLeaderId(message: Buffer): Buffer {
  if (message[0] !== HEADER_TAG) return message;
  const end = 2 + message[1];
  let at = 2;
  // Each field of the header is a tag of one byte and a varint.
  while (at < end && message[at] !== LEADER_ID_TAG) {
    at++;
    while (message[at++] >= 0x80);
  }
  const prefix = Buffer.of(HEADER_TAG, at - 2);
  return Buffer.concat([prefix, message.subarray(2, at), message.subarray(end)]);
}

/** Bytes that are not UTF-8 are decoded as Latin-1, so that no difference is lost. */
function outcome(
  { args }: Invocation,
  out: readonly Uint8Array[],
  err: readonly Uint8Array[],
  code: number | null,
): Outcome {
  const printed = Buffer.concat(out);
  const bytes = args.includes("protobuf") ? withoutLeaderId(printed) : printed;
  const text = bytes.toString("utf8");
  return {
    stdout: normalOutput(text.includes("\ufffd") ? bytes.toString("latin1") : text),
    stderr: normalOutput(Buffer.concat(err).toString("utf8")),
    code,
  };
}
