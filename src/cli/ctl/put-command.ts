/** `put`: writes a key. The value comes from the command line or from standard input. */
import type { PutRequestInit } from "../../api/index.ts";
import {
  expiryAfter,
  type LeaseCalls,
  type PutExpiry,
  sendExpiringPut,
} from "../../client/index.ts";
import {
  badArguments,
  boolFlag,
  type Command,
  durationFlag,
  type FlagSet,
  parseInt64,
  stringFlag,
} from "../args/index.ts";
import { bytesOfArgument, readerOf } from "../output/index.ts";
import type { ControlContext } from "./context.ts";
import { readRestOfValue, UNCHECKED_VALUE_BYTES } from "./read-value.ts";
import { withSession } from "./session.ts";

export const putCommand: Command<ControlContext> = {
  name: "put",
  usage: "[options] <key> <value> (<value> can also be given from stdin)",
  wordsMax: 2,
  short: "Writes a key",
  long: [
    "Writes a key with a value.",
    "",
    "If <value> begins with '-', put '--' before it so that it is not parsed as a flag:",
    "",
    "$ put <key> -- <value>",
    "$ put -- <key> <value>",
    "",
    "If <value> is omitted, it is read from standard input, unless --ignore-value is set:",
    "$ cat file | put <key>",
  ].join("\n"),
  flags: [
    stringFlag("lease", "attach the key to this lease (hexadecimal ID)", "0"),
    durationFlag("ttl", "delete the key after this time, such as 30s or 24h", "0s"),
    boolFlag("prev-kv", "also print the previous key and value"),
    boolFlag("ignore-value", "keep the current value of the key"),
    boolFlag("ignore-lease", "keep the current lease of the key"),
  ],
  async run(context, flags) {
    const input = flags.words.length === 1 && !flags.flag("ignore-value");
    const reader = readerOf(context.io.stdin);
    const value = input ? await reader.all(UNCHECKED_VALUE_BYTES) : new Uint8Array(0);
    const request = putRequest(flags, value);
    if (flags.changed("ttl")) Object.assign(request, expiryOf(flags, request));
    await withSession(context, flags, async (session) => {
      const { client, printer, bounded } = session;
      if (value.length >= UNCHECKED_VALUE_BYTES)
        request.value = await readRestOfValue(session, reader, request);
      const leases: LeaseCalls = {
        grant: (grant) => client.lease.leaseGrant(grant, bounded),
        // If the put fails, the lease has no key, and expires by itself.
        revoke: async () => {},
        isRejection: () => false,
      };
      const { header, prev_kv } = await sendExpiringPut(leases, request, (put) =>
        client.kv.put(put, bounded),
      );
      context.io.stdout.write(printer.put({ header, prev_kv }));
    });
  },
};

function expiryOf(flags: FlagSet, { lease, ignore_lease }: PutRequestInit): PutExpiry {
  if (flags.number("ttl") <= 0) badArguments("--ttl must be positive");
  if (lease !== 0n || ignore_lease)
    badArguments("--ttl cannot be combined with --lease or --ignore-lease");
  return expiryAfter(flags.number("ttl"));
}

/** Builds the request from arguments and flags. `input` is the content of standard input. */
export function putRequest(flags: FlagSet, input: Uint8Array): PutRequestInit {
  const { words } = flags;
  if (words.length === 0) {
    badArguments("put command needs 1 argument and input from stdin or 2 arguments");
  }
  const ignoreValue = flags.flag("ignore-value");
  if (ignoreValue && words.length > 1) {
    badArguments("put command needs only 1 argument when 'ignore-value' is set");
  }
  const given = words[1];
  const value = given === undefined ? input : bytesOfArgument(given);
  if (given === undefined && !ignoreValue && input.length === 0) {
    badArguments("put command needs 1 argument and input from stdin or 2 arguments");
  }
  const lease = parseInt64(flags.text("lease"), 16);
  if ("failure" in lease) badArguments(`bad lease ID (${lease.failure}), expecting ID in Hex`);
  return {
    key: bytesOfArgument(words[0]!),
    value,
    lease: (lease as { value: bigint }).value,
    prev_kv: flags.flag("prev-kv"),
    ignore_value: ignoreValue,
    ignore_lease: flags.flag("ignore-lease"),
  };
}
