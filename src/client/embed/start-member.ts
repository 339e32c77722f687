import { fileURLToPath } from "node:url";
import {
  callback,
  checkOptions,
  nonNegative,
  type Rules,
  reject,
  string,
  tagOf,
} from "../index.ts";
import { type ConnectOptions, connect, type Kv } from "../public/index.ts";
import { onFreePorts } from "./free-ports.ts";
import { Keeper } from "./keeper.ts";
import { MemberProcess } from "./member-process.ts";
import { MemberThread, threadCode } from "./member-thread.ts";

export interface MemberSettings {
  /** Data directory. By default, all data is kept in memory and lost when the member exits. */
  readonly dataDir?: string | undefined;
  /** Client port on 127.0.0.1. Default: a free port. */
  readonly port?: number | undefined;
  /**
   * Other settings, named like the flags of `cairn server`. The log always goes to `onLog`.
   *
   * @example { "auto-compaction-retention": "1h", "quota-backend-bytes": 1e9 }
   */
  readonly flags?: Readonly<Record<string, string | number | boolean>> | undefined;
  /** Called with each line of the log, which is JSON. */
  readonly onLog?: ((line: string) => void) | undefined;
}

/** A running member. Like any server, it keeps the program alive until it is stopped. */
export interface LocalMember extends AsyncDisposable {
  /** Client URL, such as http://127.0.0.1:34567. Any etcd client can use it. */
  readonly url: string;
  /** Aborted when the member has exited, with the cause as its reason. */
  readonly signal: AbortSignal;
  /** Creates a client for this member. It is closed when the member is stopped. */
  connect(options?: ConnectOptions): Kv;
  /** Stops the member. If it had already exited on its own, the promise rejects with the cause. */
  stop(): Promise<void>;
}

/** Checks the setting `flags` and returns a copy without the undefined ones. */
export function checkFlags(flags: unknown, name: string): unknown {
  if (tagOf(flags) !== "Object") reject(name, "an object", flags);
  const entries = Object.entries(flags as object).filter(([, value]) => value !== undefined);
  for (const [flag, value] of entries) {
    if (value === null || typeof value === "function" || tagOf(value) === "Object") {
      reject(`the flag ${flag}`, "a string, a number or a boolean", value);
    }
  }
  return Object.fromEntries(entries);
}

const RULES: Rules<MemberSettings> = {
  dataDir: (value, name) => (value instanceof URL ? fileURLToPath(value) : string(value, name)),
  port: nonNegative,
  flags: checkFlags,
  onLog: callback,
};

/**
 * Starts a single-member cluster.
 *
 * @example
 * await using member = await startMember({ dataDir: "data" });
 * const kv = member.connect();
 */
export async function startMember(given?: MemberSettings): Promise<LocalMember> {
  const settings = checkOptions(
    "startMember",
    given,
    RULES,
    /^(?:data|datadir|dir|directory|path|flags)$/,
  );
  const { port } = settings;
  return port === undefined
    ? onFreePorts(1, ([free]) => start(settings, free!))
    : start(settings, port);
}

async function start(
  { dataDir, flags, onLog }: MemberSettings,
  port: number,
): Promise<LocalMember> {
  const url = `http://127.0.0.1:${port}`;
  const options = {
    flags: {
      ...(dataDir === undefined ? { "in-memory": "true" } : { "data-dir": dataDir }),
      name: "embedded",
      "listen-client-urls": url,
      "advertise-client-urls": url,
      "listen-peer-urls": "",
      ...textsOf(flags),
    },
    onLog,
  };
  const code = threadCode();
  const member =
    code === null ? new MemberProcess(options, new Keeper("")) : new MemberThread(options, code);
  await member.ready;
  const clients: Kv[] = [];
  const stop = async (): Promise<void> => {
    await Promise.all(clients.splice(0).map((kv) => kv.close()));
    await member.end();
    if (!member.isStopped) throw member.signal.reason;
  };
  let stopped: Promise<void> | null = null;
  const stopOnce = () => {
    stopped ??= stop();
    return stopped;
  };
  return {
    url,
    signal: member.signal,
    connect(options) {
      const kv = connect(url, options);
      clients.push(kv);
      return kv;
    },
    stop: stopOnce,
    [Symbol.asyncDispose]: stopOnce,
  };
}

export function textsOf(flags: MemberSettings["flags"] = {}): Record<string, string> {
  return Object.fromEntries(Object.entries(flags).map(([name, value]) => [name, String(value)]));
}
