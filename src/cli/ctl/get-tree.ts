/**
 * `get --tree`: draws keys like folders, with the number of keys below each. Members of cairn also tell how large they
 * are. Only the levels that are drawn are read, so a large store is as fast as a small one.
 */
import { base64Bytes, rangeOfPrefix, utf8 } from "../../base/bytes.ts";
import { goQuote } from "../../base/go-quote.ts";
import { urlOfKey } from "../../base/url-of-key.ts";
import { childrenOf } from "../../client/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import { byteSizeText, bytesOfArgument } from "../output/index.ts";
import { clusterPage, memberPage } from "./member-page.ts";
import type { Session } from "./session.ts";

/** Entries of a level without --limit. */
const ENTRIES = 50;
const NUMBER_COLUMNS = 11;

/** Flags of `get` that say something about a tree. */
const MEANINGFUL = ["tree", "depth", "separator", "limit", "rev", "prefix"];

interface Entry {
  readonly name: Uint8Array;
  readonly count: number;
  /** Undefined for an old revision, and for members that do not tell. */
  readonly bytes?: number | undefined;
  readonly isKey: boolean;
}

interface Level {
  readonly entries: readonly Entry[];
  /** Keys in all entries, also in those that are left out. */
  readonly count: number;
}

export interface TreeRequest {
  readonly prefix: Uint8Array;
  readonly revision: number;
  readonly depth: number;
  /** Characters that end a level. */
  readonly separator: string;
  /** Most entries of a level. */
  readonly limit: number;
}

export function treeRequest(flags: FlagSet, ownFlags: readonly string[]): TreeRequest {
  const [prefix = "", ...others] = flags.words;
  if (others.length > 0) badArguments("--tree takes at most one prefix");
  const foreign = ownFlags.find((name) => flags.changed(name) && !MEANINGFUL.includes(name));
  if (foreign !== undefined) badArguments(`--${foreign} and --tree cannot be used together`);
  if (flags.text("write-out") !== "simple") badArguments("--tree is only for `--write-out=simple`");
  const [depth, limit] = [flags.number("depth"), flags.number("limit")];
  if (depth < 1 || limit < 0) badArguments("--depth and --limit must be positive");
  const separator = flags.text("separator");
  if (!/^[ -~]{1,8}$/.test(separator)) badArguments("--separator must be 1 to 8 ASCII characters");
  return {
    separator,
    prefix: bytesOfArgument(prefix),
    revision: flags.number("rev"),
    depth,
    limit: limit || ENTRIES,
  };
}

export async function printTree(session: Session, request: TreeRequest): Promise<void> {
  const { stdout } = session.context.io;
  const readLevel = await levelReader(session, request);
  const printLine = (keys: string, size: string, text: string) => {
    const numbers = [keys, size].map((number) => number.padStart(NUMBER_COLUMNS)).join("");
    stdout.write(`${`${numbers}  ${text}`.trimEnd()}\n`);
  };
  const printLevel = async (prefix: Uint8Array, depth: number, indent: string): Promise<void> => {
    const { entries, count } = await readLevel(prefix);
    const restCount = entries.reduce((left, entry) => left - entry.count, count);
    // A level with one entry says little, so the next one is free.
    const left = entries.length === 1 && restCount === 0 ? depth : depth - 1;
    for (const [i, { name, count: keys, bytes, isKey }] of entries.entries()) {
      const isLast = i === entries.length - 1 && restCount === 0;
      const size = bytes === undefined ? "" : byteSizeText(bytes);
      const text = nameText(name.subarray(prefix.length)) || ".";
      printLine(String(keys), size, `${indent}${isLast ? "└── " : "├── "}${text}`);
      const isLeaf = isKey && keys === 1;
      if (!isLeaf && left > 0) await printLevel(name, left, indent + (isLast ? "    " : "│   "));
    }
    if (restCount > 0) printLine(String(restCount), "", `${indent}└── … more (increase --limit)`);
  };
  printLine("KEYS", "SIZE", nameText(request.prefix));
  await printLevel(request.prefix, request.depth, "");
}

type ReadLevel = (prefix: Uint8Array) => Promise<Level>;

/** Members of cairn tell sizes, over HTTP. All others are asked over gRPC. */
async function levelReader(session: Session, request: TreeRequest): Promise<ReadLevel> {
  const { limit, revision, separator } = request;
  let query = `tree&limit=${limit}${revision === 0 ? "" : `&revision=${revision}`}`;
  if (separator !== "/") query += `&separator=${encodeURIComponent(separator)}`;
  const pathOf = (prefix: Uint8Array): string => {
    // In the path, `fetch` would resolve the dots of a prefix such as "x/../".
    const name = urlOfKey(prefix).replace(/[&+]/g, encodeURIComponent);
    return `/kv/?name=${name}&${query}`;
  };
  for (const endpoint of session.endpoints) {
    const { status } = await memberPage(session, endpoint, pathOf(request.prefix));
    if (status !== 200) continue;
    const endpoints = [...new Set([endpoint, ...session.endpoints])];
    return async (prefix) => {
      const page = await clusterPage(session, endpoints, pathOf(prefix));
      if (page.status !== 200) throw new ExitError(ExitCode.error, page.text.trim());
      return levelOf(JSON.parse(page.text) as TreePage);
    };
  }
  return grpcReader(session, request);
}

interface TreePage {
  readonly count: number;
  readonly entries: readonly (Omit<Entry, "name"> & {
    readonly name: string | { readonly base64: string };
  })[];
}

function levelOf({ count, entries }: TreePage): Level {
  const bytesOf = (name: string | { readonly base64: string }) =>
    typeof name === "string" ? utf8(name) : base64Bytes(name.base64);
  return { count, entries: entries.map((entry) => ({ ...entry, name: bytesOf(entry.name) })) };
}

async function grpcReader(
  { client, bounded }: Session,
  { prefix: top, limit, revision: asked, separator }: TreeRequest,
): Promise<ReadLevel> {
  const countOf = (prefix: Uint8Array, revision: number) =>
    client.kv.range({ ...rangeOfPrefix(prefix), count_only: true, revision }, bounded);
  const revision = asked || (await countOf(top, 0)).header!.revision;
  return async (prefix) => {
    const { count } = await countOf(prefix, revision);
    const entries: Entry[] = [];
    const request = { prefix, separators: utf8(separator), revision, serializable: false };
    for await (const child of childrenOf(client.kv, request, bounded)) {
      entries.push(child);
      if (entries.length === limit) break;
    }
    return { count, entries };
  };
}

/** Control characters could change the terminal. */
function nameText(name: Uint8Array): string {
  const text = goQuote(name).slice(1, -1);
  return text.replace(/\\(["\\])/g, "$1");
}
