/** `lock`: holds a lock until the program ends, or while another program runs. */
import {
  badArguments,
  type Command,
  ExitCode,
  ExitError,
  int64Flag,
  TTL_HELP,
} from "../args/index.ts";
import { argumentOfBytes, bytesOfArgument } from "../output/index.ts";
import type { ControlContext } from "./context.ts";
import { type HeldLease, withHeldLease } from "./held-lease.ts";
import { runProgram } from "./run-program.ts";
import { type Session, withSession } from "./session.ts";

/** Default of etcd's library for a TTL of zero or less. */
const TTL_SECONDS_DEFAULT = 60;

export const lockCommand: Command<ControlContext> = {
  name: "lock",
  usage: "<lockname> [exec-command arg1 arg2 ...]",
  short: "Acquires a lock and holds it until interrupted, or until the given command exits",
  flags: [
    {
      ...int64Flag(
        "ttl",
        `session TTL ${TTL_HELP}; if this process dies, the lock is released after this time`,
      ),
      default: "10",
      unit: "seconds",
    },
  ],
  async run(context, flags) {
    const [name, ...program] = flags.words;
    if (name === undefined) {
      badArguments("lock takes a lock name argument and an optional command to execute");
    }
    const ttlSeconds = flags.number("ttl") > 0 ? flags.number("ttl") : TTL_SECONDS_DEFAULT;
    await withSession(context, flags, (session) =>
      withHeldLease(session, ttlSeconds, (lease) => hold(session, lease, name, program)),
    );
  },
};

async function hold(
  { client, context, printer }: Session,
  { id, interrupt, over }: HeldLease,
  name: string,
  program: readonly string[],
): Promise<void> {
  const request = { name: bytesOfArgument(name), lease: id };
  const { key, header } = await client.lock.lock(request, { signal: interrupt });
  if (program.length > 0) {
    const failure = await runProgram(context, program, {
      ETCD_LOCK_KEY: argumentOfBytes(key),
      ETCD_LOCK_REV: String(header?.revision ?? 0),
    });
    if (failure !== null) throw new ExitError(failure.code, failure.text);
    return;
  }
  const response = await client.kv.range({ key });
  if (response.kvs.length === 0) throw new ExitError(ExitCode.error, "lock lost on init");
  context.io.stdout.write(printer.range(response, false));
  if ((await over) === "expired") throw new ExitError(ExitCode.error, "session expired");
}
