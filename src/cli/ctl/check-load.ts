/**
 * Load for both checks: writes below a prefix without other keys, and deletes everything
 * afterwards.
 */

import { encodePutRequest } from "../../api/index.ts";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { printedCommand } from "../../base/printed-command.ts";
import { shellWord } from "../../base/shell-word.ts";
import { badArguments, ExitCode, ExitError, type FlagSet, isCalledEtcdctl } from "../args/index.ts";
import { connectTo } from "../bench/load/connection-set.ts";
import { type LoadPlan, type LoadResult, LoadRun } from "../bench/load/load-run.ts";
import { envelope, putDigits, type RequestSource } from "../bench/load/request-source.ts";
import { superviseRun } from "../bench/supervise-run.ts";
import { prefixRange } from "../output/key-range.ts";
import { complain, onlyWith } from "./endpoint-commands.ts";
import { errorText, type Session } from "./session.ts";

const KEY_BYTES = 256;
const VALUE_BYTES = 1024;
const CLEANUP_TIMEOUT_MS = 30_000;

const MODELS: Readonly<Record<string, string>> = {
  s: "s",
  small: "s",
  m: "m",
  medium: "m",
  l: "l",
  large: "l",
  xl: "xl",
  xLarge: "xl",
};

/** Finds the workload for --load. */
export function modelOf<Model>(models: Readonly<Record<string, Model>>, load: string): Model {
  const model = models[MODELS[load] ?? ""];
  if (model === undefined) throw new ExitError(ExitCode.badFeature, `unknown load option ${load}`);
  return model;
}

/**
 * Writes below the prefix according to the plan and deletes the keys afterwards. Refuses a prefix
 * that already has keys.
 */
export async function runPuts(
  session: Session,
  flags: FlagSet,
  plan: Omit<LoadPlan, "connections">,
  beforeCleanup: () => Promise<void> = async () => {},
): Promise<LoadResult> {
  const { client, context, bounded } = session;
  // The load has connections of its own, on which the client cannot reject it.
  if (client.options.writeRejection !== undefined) throw client.options.writeRejection;
  const prefix = flags.text("prefix");
  if (prefix === "" && !isCalledEtcdctl()) {
    badArguments("the prefix is empty, so the check would delete all keys afterwards");
  }
  const range = prefixRange(prefix);
  const { kvs } = await client.kv.range({ ...range, limit: 1, keys_only: true }, bounded);
  if (kvs.length > 0) {
    const command = printedCommand(`cairn ctl del --prefix ${shellWord(prefix)}`, session.target);
    const text = `prefix "${prefix}" has keys. Choose another --prefix, or delete them first with: ${command}`;
    throw new ExitError(ExitCode.invalidInput, text);
  }
  const { tls, dial, dialTimeoutMs = 0 } = client.options;
  const endpoints = await writableEndpoints(session, range.key);
  const renewToken = (rejected: string | null): Promise<string | null> =>
    client.renewToken(rejected).then(() => client.token);
  const target = { endpoints, tls, dial, dialTimeoutMs, token: client.token, renewToken };
  const whole = { ...plan, connections: plan.clients };
  const run = new LoadRun(connectTo(target), whole, putsBelow(prefix), context.clock);
  const isTerminal = (context.io.stdout as { isTTY?: boolean }).isTTY === true;
  let isStopped = false;
  const stop = () => {
    isStopped = true;
    run.stop();
  };
  try {
    const result = await superviseRun({ ...context, isTerminal, style: "ascii" }, false, {
      stop,
      progress: () => ({ fraction: run.progress(), elapsedMs: run.elapsedMs(), note: "" }),
      work: () => run.run(),
    });
    if (isStopped) {
      throw new ExitError(
        ExitCode.interrupted,
        "the check was interrupted before it produced a result",
      );
    }
    await beforeCleanup();
    return result;
  } finally {
    await cleanUp(session, flags);
  }
}

/** Leaves out learners and members that are down, because each connection of the load stays with one endpoint. */
async function writableEndpoints(session: Session, key: Uint8Array): Promise<readonly string[]> {
  const { endpoints, context, bounded } = session;
  if (endpoints.length === 1) return endpoints;
  const results = await Promise.allSettled(
    endpoints.map((each) => onlyWith(session, each, ({ kv }) => kv.range({ key }, bounded))),
  );
  const writable = endpoints.filter((endpoint, i) => {
    const result = results[i]!;
    if (result.status === "rejected")
      complain(context, `Skipping endpoint ${endpoint}`, result.reason);
    return result.status === "fulfilled";
  });
  return writable.length > 0 ? writable : endpoints;
}

function putsBelow(prefix: string): RequestSource {
  const key = concatBytes([utf8(prefix), new Uint8Array(KEY_BYTES)]);
  const value = new Uint8Array(VALUE_BYTES);
  const bytes = envelope((writer) => encodePutRequest(writer, { key, value }));
  const at = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(key);
  return {
    path: "/etcdserverpb.KV/Put",
    next(index) {
      putDigits(bytes, at + key.length - KEY_BYTES, KEY_BYTES, index);
      return bytes;
    },
  };
}

async function cleanUp(session: Session, flags: FlagSet): Promise<void> {
  const { client, context, endpoints } = session;
  const say = (line: string) => context.io.stdout.write(`${line}\n`);
  const patient = { timeoutMs: CLEANUP_TIMEOUT_MS };
  let revision: number;
  try {
    const { header } = await client.kv.deleteRange(prefixRange(flags.text("prefix")), patient);
    revision = header?.revision ?? 0;
  } catch (error) {
    say(`FAIL: Cleanup failed during key deletion: ERROR(${errorText(error)})`);
    return;
  }
  if (flags.flag("auto-compact")) {
    say(`Compacting with revision ${revision}`);
    await client.kv.compact({ revision, physical: true }, patient);
    say(`Compacted with revision ${revision}`);
  }
  if (!flags.flag("auto-defrag")) return;
  for (const endpoint of endpoints) {
    say(`Defragmenting "${endpoint}"`);
    await onlyWith(session, endpoint, (only) => only.maintenance.defragment({}, patient));
    say(`Defragmented "${endpoint}"`);
  }
}

export function errorLines({ errors }: LoadResult): string[] {
  if (errors.total === 0) return [];
  const rows = errors.rows().map(({ text, count }) => `FAIL: ERROR(${text}) -> ${count}`);
  return ["FAIL: too many errors", ...rows];
}
