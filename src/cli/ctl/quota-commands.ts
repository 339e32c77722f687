/**
 * `quota`: limits the size and write rate of keys under a prefix, so that one tenant cannot use up
 * the store.
 */
import type { PrefixQuota } from "../../api/index.ts";
import { equalBytes, utf8Text } from "../../base/bytes.ts";
import { goQuote, quoteIfBinary } from "../../base/go-quote.ts";
import { parseByteSize } from "../../base/parse-byte-size.ts";
import type { Client } from "../../client/index.ts";
import { badArguments, boolFlag, type Command, type FlagSet, stringFlag } from "../args/index.ts";
import {
  binarySizeText,
  bytesOfArgument,
  jsonList,
  jsonObject,
  jsonString,
  tableText,
} from "../output/index.ts";
import type { ControlContext } from "./context.ts";
import { chosenEndpoints, complain, onlyWith } from "./endpoint-commands.ts";
import { type Session, withSession } from "./session.ts";

const NONE = "none";

const list: Command<ControlContext> = {
  name: "list",
  short: "Lists all quotas and their usage",
  long:
    "Each member counts the writes that it has rejected since it started; --cluster shows the total for all\n" +
    "members. All other figures are the same on every member.",
  flags: [boolFlag("cluster", "use the endpoints of all members in the cluster")],
  async run(context, flags) {
    if (flags.words.length > 0) badArguments("quota list takes no arguments");
    await withSession(
      context,
      flags,
      async (session) => {
        const quotas = [...(await quotasOf(session, session.client))];
        if (flags.flag("cluster")) {
          const lists = await listsOfMembers(session, await chosenEndpoints(session, flags));
          for (const [i, quota] of quotas.entries()) {
            quotas[i] = { ...quota, refused: refusedOf(lists.flat(), quota.prefix) };
          }
        }
        context.io.stdout.write(listText(quotas, flags.text("write-out")));
      },
      { isQuiet: true },
    );
  },
};

const set: Command<ControlContext> = {
  name: "set",
  usage: "<prefix> [size] [options]",
  short: "Sets the size limit or the write rate limit of a prefix",
  long:
    "The size is the total size of the current keys and values under the prefix. Older revisions and\n" +
    "database overhead do not count. A write that would exceed the limit is rejected with\n" +
    "RESOURCE_EXHAUSTED. If a transaction contains such a write, the whole transaction is rejected.\n" +
    "Deletes, and writes that need no additional space, are always accepted. If several prefixes\n" +
    "match a key, all of their limits apply.\n\n" +
    "The rate is the number of keys written per second. Each member applies the rate limit separately to\n" +
    "the writes that it receives.\n" +
    "A limit that you omit stays unchanged. To remove a limit, set it to `none`.\n\n" +
    "  quota set /registry/events/ 500M\n" +
    "  quota set /registry/events/ --rate=200/s",
  flags: [
    stringFlag(
      "rate",
      'maximum writes per second on each member, such as 200/s, or "none" for no limit',
    ),
  ],
  async run(context, flags) {
    const [word, size, ...more] = flags.words;
    const rate = flags.text("rate");
    if (word === undefined || more.length > 0 || (size === undefined && rate === "")) {
      badArguments("quota set requires a prefix, and a size or --rate (or both)");
    }
    const limitBytes = size === undefined ? null : sizeOf(size);
    const putsPerSecond = rate === "" ? null : rateOf(rate);
    const prefix = bytesOfArgument(word);
    await withSession(
      context,
      flags,
      async (session) => {
        const quotas = await quotasOf(session, session.client);
        const before = quotas.find((quota) => equalBytes(quota.prefix, prefix));
        const wanted = {
          prefix,
          limit_bytes: limitBytes ?? before?.limit_bytes ?? 0,
          puts_per_second: putsPerSecond ?? before?.puts_per_second ?? 0,
        };
        const { quota } = await session.client.settings.prefixQuotaSet(wanted, session.bounded);
        const isLeft = quota !== undefined && (quota.limit_bytes > 0 || quota.puts_per_second > 0);
        const format = flags.text("write-out");
        context.io.stdout.write(isLeft ? listText([quota], format) : removedText(prefix, format));
      },
      { isQuiet: true },
    );
  },
};

const remove: Command<ControlContext> = {
  name: "remove",
  usage: "<prefix>",
  short: "Removes the quota of a prefix",
  async run(context, flags: FlagSet) {
    const [word] = flags.words;
    if (word === undefined || flags.words.length > 1)
      badArguments("quota remove requires a prefix");
    const prefix = bytesOfArgument(word);
    await withSession(
      context,
      flags,
      async (session) => {
        const none = { prefix, limit_bytes: 0, puts_per_second: 0 };
        await session.client.settings.prefixQuotaSet(none, session.bounded);
        context.io.stdout.write(removedText(prefix, flags.text("write-out")));
      },
      { isQuiet: true },
    );
  },
};

export const quotaCommand: Command<ControlContext> = {
  name: "quota",
  usage: "<subcommand>",
  short: "Limits the size and write rate of the keys under a prefix",
  commands: [list, set, remove],
};

/** Quotes a prefix that needs escapes, or whose outer spaces a table would hide. */
function prefixText(prefix: Uint8Array): string {
  const [text, quoted] = [utf8Text(prefix), goQuote(prefix)];
  return quoted === `"${text.trim()}"` ? text : quoted;
}

function removedText(prefix: Uint8Array, format: string): string {
  return format === "json" ? "[]\n" : `${prefixText(prefix)} no longer has a quota\n`;
}

function sizeOf(text: string): number {
  if (text === NONE) return 0;
  const bytes = parseByteSize(text);
  return bytes !== null && bytes > 0
    ? bytes
    : badArguments(
        `invalid size ${JSON.stringify(text)}; expected a number of ` +
          "bytes, a value such as 500M or 2G, or none",
      );
}

function rateOf(text: string): number {
  if (text === NONE) return 0;
  const [, digits] = /^([1-9]\d{0,8})(?:\/s)?$/.exec(text) ?? [];
  return digits === undefined
    ? badArguments(`invalid rate ${JSON.stringify(text)}; expected a value such as 200/s, or none`)
    : Number(digits);
}

async function quotasOf(session: Session, client: Client): Promise<readonly PrefixQuota[]> {
  const { quotas } = await client.settings.prefixQuotaList({}, session.bounded);
  return quotas;
}

/**
 * Asks each member for its quotas. An error of one member is printed, and the others still count.
 */
async function listsOfMembers(
  session: Session,
  endpoints: readonly string[],
): Promise<(readonly PrefixQuota[])[]> {
  return await Promise.all(
    endpoints.map(async (endpoint) => {
      try {
        return await onlyWith(session, endpoint, (client) => quotasOf(session, client));
      } catch (error) {
        complain(
          session.context,
          `Failed to get the number of rejected writes from ${endpoint}`,
          error,
        );
        return [];
      }
    }),
  );
}

function refusedOf(quotas: readonly PrefixQuota[], prefix: Uint8Array): number {
  const same = quotas.filter((quota) => equalBytes(quota.prefix, prefix));
  return same.reduce((sum, { refused }) => sum + refused, 0);
}

function listText(quotas: readonly PrefixQuota[], format: string): string {
  if (format === "json") {
    const items = quotas.map(({ prefix, limit_bytes, used_bytes, puts_per_second, refused }) =>
      jsonObject([
        ["prefix", jsonString(quoteIfBinary(prefix))],
        ["limit_bytes", String(limit_bytes)],
        ["used_bytes", String(used_bytes)],
        ["puts_per_second", String(puts_per_second)],
        ["refused", String(refused)],
      ]),
    );
    return `${jsonList(items)}\n`;
  }
  const rows = quotas.map(({ prefix, limit_bytes, used_bytes, puts_per_second, refused }) => [
    prefixText(prefix),
    limit_bytes === 0 ? "-" : binarySizeText(limit_bytes),
    binarySizeText(used_bytes),
    limit_bytes === 0 ? "-" : `${Math.floor((100 * used_bytes) / limit_bytes)} %`,
    puts_per_second === 0 ? "-" : `${puts_per_second}/s`,
    String(refused),
  ]);
  return tableText(["PREFIX", "LIMIT", "USED", "SHARE", "RATE", "REFUSED"], rows);
}
