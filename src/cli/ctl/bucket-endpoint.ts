/**
 * Lets a command use a bucket as its endpoint. It reads a private copy of the store, so that the owner continues.
 * A shared store has no owner, so the command joins it like any other program. For a confirmed change, the command
 * takes the store over like any other program, and its owner takes it back afterwards.
 */
import { rmSync } from "node:fs";
import {
  type ArchiveFiles,
  endOfTimeline,
  HEAD,
  isArchiveError,
  isBackup,
  isHead,
  MissingKey,
  readCurrent,
} from "../../archive/index.ts";
import type { Embedding } from "../../base/embedding.ts";
import { CREATION_ADVICE } from "../../base/embedding-messages.ts";
import { type ObjectStoreError, pause, silentLogger } from "../../io/index.ts";
import { openArchiveAt } from "../../member/archive/index.ts";
import { StartProblem } from "../../storage/index.ts";
import { memberEndpoint } from "../archive/member-endpoint.ts";
import { badArguments } from "../args/index.ts";
import { exitInterrupted, waitAtInterrupt } from "../signals.ts";
import { makeTemporaryDirectory } from "../temporary-directory.ts";
import { fail, isExpected } from "../util/expected-errors.ts";
import { restoreCopy } from "./bucket-copy.ts";
import { startBucketMember } from "./bucket-member.ts";
import type { ControlContext } from "./context.ts";
import type { StoreChange } from "./store-change.ts";

const INTERRUPTED_STATUS = 130;
/** Time for an interrupted command to remove its unfinished output. */
const CLEANUP_MS = 250;
/** Maximum time for which an interrupted command tries to give a store back to its program. */
const RETURN_MS_MAX = 10_000;

export interface BucketAccess {
  readonly url: string;
  /** See `StoreAccess`. */
  readonly copyOf?: string | undefined;
  /** Whether the command has joined a shared store, which it may then change. */
  readonly isShared?: boolean;
  /** Stops the member, and removes the copy. */
  release(): Promise<void>;
}

/** Throws ExitError. `unlessShared` is the error for a command that only a shared store accepts. */
export async function reachBucket(
  context: ControlContext,
  url: string,
  unlessShared: Error | null,
  change?: StoreChange,
): Promise<BucketAccess> {
  const archive = await openBucket(context, url);
  const directory = makeTemporaryDirectory("cairn-copy-");
  const exit = (): never => process.exit(INTERRUPTED_STATUS);
  let isOwner = false;
  let interrupts = 0;
  const stopListening = context.onInterrupt((signal) => {
    if (!isOwner || ++interrupts > 1) context.clock.setTimer(CLEANUP_MS, exit);
    // A command with a handler of its own first finishes or abandons its change.
    else if (process.listenerCount(signal) === 1) exitInterrupted();
  });
  const remove = (): void => {
    stopListening();
    waitAtInterrupt(null);
    process.off("exit", remove);
    rmSync(directory, { recursive: true, force: true });
  };
  process.on("exit", remove);
  try {
    // An exclusive store can be read even if this object is corrupt, encrypted or forbidden.
    const onError = (error: ObjectStoreError): Promise<never> | null =>
      error.isTransient || (unlessShared && "status" in error) ? Promise.reject(error) : null;
    const isShared = isHead(await archive.store.read(HEAD).catch(onError));
    if (!isShared && unlessShared !== null) throw unlessShared;
    const embedding = isShared ? "joined" : await embeddingFor(archive, change);
    const isCopy = embedding === "started";
    if (isCopy) await restoreCopy(context, archive, directory);
    const starting = startBucketMember(context, directory, url, embedding, change);
    let stopping: Promise<void> | undefined;
    const stop = (): Promise<void> => (stopping ??= starting.then((each) => each.release()));
    // Without a clean stop, the store's program takes this command for an owner that has crashed, and waits for it.
    isOwner = embedding === "opened";
    if (isOwner) waitAtInterrupt(() => Promise.race([stop(), pause(context.clock, RETURN_MS_MAX)]));
    const member = await starting;
    const release = (): Promise<void> => stop().finally(remove);
    return { url: member.url, copyOf: isCopy ? url : undefined, isShared, release };
  } catch (error) {
    remove();
    if (error instanceof MissingKey) {
      fail(
        `${archive.store.url} is encrypted, so it cannot be an endpoint; ` +
          'pass the address of its member, or make a copy with "cairn util restore --from URL --archive-key-file FILE"',
      );
    }
    if (error instanceof StartProblem || isExpected(error) || isArchiveError(error))
      fail(error.message);
    throw error;
  }
}

async function openBucket(context: ControlContext, url: string): Promise<ArchiveFiles> {
  const place = {
    archive: url,
    "archive-endpoint": memberEndpoint(url, context.environment),
    "archive-key-file": "",
    "archive-key-command": "",
  };
  const opened = await openArchiveAt(place, context.clock, silentLogger, { isCommand: true });
  return typeof opened === "string" ? badArguments(opened) : opened.files;
}

/** Decides how the member uses a bucket that has no shared store. A "started" one serves a copy. */
async function embeddingFor(archive: ArchiveFiles, change?: StoreChange): Promise<Embedding> {
  const { url } = archive.store;
  const timelines = await archive.timelines();
  if (timelines.length === 0) {
    if (!change?.beforeCreation) fail(`${url} does not contain a store; ${CREATION_ADVICE}`);
    await change.beforeCreation();
    return change.isShared ? "joined" : "opened";
  }
  if (change === undefined) return "started";
  if (change.isShared) fail(`${url} already contains a store that is not shared`);
  const current = (await readCurrent(archive))?.timeline || timelines.at(-1)!;
  if (!(await isBackup(archive, await endOfTimeline(archive, current)))) return "opened";
  return fail(
    `${url} is a backup, so pass the directory or the cluster that it belongs to as the endpoint`,
  );
}
