import type { EmbeddedLink } from "../index.ts";
import type { ConnectOptions, Kv } from "../public/index.ts";
import { clientUrlsOf } from "./client-urls.ts";
import { connectStore } from "./connect-store.ts";
import { onFreePorts } from "./free-ports.ts";
import { MemberProcess } from "./member-process.ts";
import { checkSettings, type MemberSettings, runOptionsOf, textsOf } from "./member-settings.ts";
import { MemberThread, threadCode } from "./member-thread.ts";

/** A running member. Like any server, it keeps the program alive until it is stopped. */
export interface LocalMember extends AsyncDisposable {
  /** Client URL, such as http://127.0.0.1:34567. Any etcd client can use it. */
  readonly url: string;
  /**
   * Aborted when the member has exited, with a `MemberError` as its reason. Its `code` is "REPLACED" if another
   * instance had taken over the archive by then.
   */
  readonly signal: AbortSignal;
  /** Creates a client for this member. It is closed when the member is stopped. */
  connect(options?: ConnectOptions): Kv;
  /** Stops the member. If it had already failed or is still replaced, the promise rejects with the cause. */
  stop(): Promise<void>;
}

/**
 * Starts a single-member cluster.
 *
 * @example
 * await using member = await startMember({ archive: "s3://my-bucket/store" });
 * const kv = member.connect();
 */
export async function startMember(given?: MemberSettings): Promise<LocalMember> {
  const settings = checkSettings(given);
  const { port } = settings;
  return port ? start(settings, port) : onFreePorts(1, ([free]) => start(settings, free!));
}

/** Returns whether clients or peers may find the member again after a restart. Without peers, it is the only voter. */
function hasFixedAddress({ port, flags = {} }: MemberSettings): boolean {
  return Boolean(port) || Object.keys(flags).some((name) => /^(?:listen-|config-file$)/.test(name));
}

async function start(settings: MemberSettings, port: number): Promise<LocalMember> {
  const flags = textsOf(settings.flags);
  const { listened, url } = clientUrlsOf(flags["listen-client-urls"], port);
  flags["listen-client-urls"] = listened;
  const options = runOptionsOf({ ...settings, flags }, url);
  // A thread ends with the program, and would have no time to finish its archive. One that fails would keep its
  // data directory locked for as long as the program runs.
  const { archive, "in-memory": inMemory } = options.flags;
  const code = inMemory === "true" && !archive ? threadCode() : null;
  const embedding = hasFixedAddress(settings) ? "started" : "private";
  const member =
    code === null ? new MemberProcess(options, { embedding }) : new MemberThread(options, code);
  await member.ready;
  const embedded: EmbeddedLink = {
    async locate() {
      // On a fixed port, the program may start another member for the same clients.
      if (!settings.port) member.signal.throwIfAborted();
      return url;
    },
    awaitsReturn: (waitedMs, timeoutMs) => member.awaitsReturn(waitedMs, timeoutMs),
  };
  const clients: Kv[] = [];
  const closeClients = () => Promise.all(clients.splice(0).map((kv) => kv.close()));
  // The watches would otherwise keep waiting for a member that never returns, while the data changes elsewhere.
  member.signal.addEventListener("abort", () => {
    if (member.signal.reason.code === "REPLACED") void closeClients();
  });
  const stop = async (): Promise<void> => {
    await closeClients();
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
      const kv = connectStore({ storeUrls: url, embedded }, options);
      clients.push(kv);
      return kv;
    },
    stop: stopOnce,
    [Symbol.asyncDispose]: stopOnce,
  };
}
