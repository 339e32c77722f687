/** Runs the program of `lock`, and keeps it from running while another client may hold the lock. */
import { EtcdError } from "../../api/index.ts";
import { type Client, retry, untilDeleted } from "../../client/index.ts";
import { ExitCode, ExitError } from "../args/index.ts";
import { argumentOfBytes, warn } from "../output/index.ts";
import type { HeldLease } from "./held-lease.ts";
import { ProcessTree } from "./process-tree.ts";
import { runProgram } from "./run-program.ts";
import type { Session } from "./session.ts";

const PAUSED = "the lock may have expired, so the command is paused";
const RESUMED = "the lock is still held, so the command continues";

export async function runUnderLock(
  { client, context }: Session,
  { id, interrupt, lost, onDoubt }: HeldLease,
  name: Uint8Array,
  program: readonly string[],
): Promise<void> {
  let job: ProcessTree | undefined;
  let isInDoubt = false;
  const pauseOrResume = (): void => {
    if (job === undefined) return;
    if (isInDoubt) job.pause();
    else job.resume();
    warn(context.io, isInDoubt ? PAUSED : RESUMED);
  };
  onDoubt((doubt) => {
    isInDoubt = doubt;
    pauseOrResume();
  });
  const { key, header } = await client.lock.lock({ name, lease: id }, { signal: interrupt });
  if (lost.aborted) throw new ExitError(ExitCode.error, "session expired");

  const revision = header?.revision ?? 0;
  const loss = Promise.withResolvers<"lost">();
  const ended = new AbortController();
  lost.addEventListener("abort", () => loss.resolve("lost"));
  untilKeyIsGone(client, key, revision, ended.signal).then(
    () => loss.resolve("lost"),
    (error) => {
      // If the key cannot be watched, the lease still guards the job.
      if (!(error instanceof EtcdError)) loss.reject(error);
    },
  );
  const variables = { ETCD_LOCK_KEY: argumentOfBytes(key), ETCD_LOCK_REV: String(revision) };
  const run = runProgram(context, program, variables, (child) => {
    job = new ProcessTree(child);
    if (isInDoubt) pauseOrResume();
  });
  const outcome = await Promise.race([run, loss.promise]).finally(() => ended.abort());
  onDoubt(() => {});
  if (outcome === "lost") {
    await job?.terminate(context.clock);
    throw new ExitError(ExitCode.error, "the lock was lost, so the command was terminated");
  }
  if (isInDoubt) job?.resume();
  if (outcome !== null) throw new ExitError(outcome.code, outcome.text);
}

/** Resolves once the key no longer exists. Its lease may live on, for example after `del` or a restore. */
function untilKeyIsGone(
  client: Client,
  key: Uint8Array,
  heldRevision: number,
  signal: AbortSignal,
): Promise<void> {
  let revision = heldRevision;
  return retry(client, { signal }, async (options) => {
    for (;;) {
      await untilDeleted(client, key, revision + 1, options);
      const { header, kvs } = await client.kv.range({ key }, options);
      if (kvs[0] === undefined || kvs[0].create_revision > heldRevision) return;
      revision = header?.revision ?? revision;
    }
  });
}
