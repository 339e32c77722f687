/** Follows changes over lost connections and members, without a gap or a repetition. */
import {
  EtcdError,
  type Event,
  EventEventType,
  errorOfMessage,
  type WatchResponse,
} from "../../api/index.ts";
import { type KeyRange, latin1Bytes, latin1Text } from "../../base/bytes.ts";
import { pause } from "../../io/index.ts";
import { isTemporary, isTokenError } from "../caller.ts";
import { watchOnce } from "../line.ts";
import { abortWith } from "./abort-with.ts";
import type { Entry } from "./entry.ts";
import { CompactedError, publicError } from "./errors.ts";
import { pagesOf } from "./list.ts";
import type { Scope } from "./scope.ts";

/**
 * Options of `kv.watch`.
 *
 * @example
 * for await (const change of kv.watch("config", { after: entry.revision })) reload(change);
 */
export interface WatchOptions {
  /** Begin with the first change after this revision. Default: now. */
  readonly after?: number | undefined;
  /**
   * Begins with the existing keys, as puts. If history is compacted while the watch has no
   * connection, it continues with the differences instead of a `CompactedError`. It remembers all
   * keys for that.
   */
  readonly snapshot?: boolean | undefined;
  /** Fill `change.before`. */
  readonly withBefore?: boolean | undefined;
  /** Watch only the key with exactly this name. */
  readonly exact?: boolean | undefined;
  /** Ends the watch with a `CanceledError`. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * One change of a key.
 *
 * @example
 * for await (const change of kv.watch("orders/")) {
 *   if (change.type === "put") console.log(change.entry.key, change.entry.text());
 * }
 */
export interface Change {
  readonly type: "put" | "delete";
  /** The key after the change. After a deletion it has no value, and `revision` is that of the deletion. */
  readonly entry: Entry;
  /** The key before the change; null without `withBefore`, if it is new, or if that is compacted. */
  readonly before: Entry | null;
}

const REOPEN_FIRST_MS = 50;
const REOPEN_MAX_MS = 3000;

export function changesOf(
  scope: Scope,
  range: KeyRange,
  options: WatchOptions,
): AsyncGenerator<Change, void, void> {
  if (options.snapshot && options.after !== undefined) {
    throw new TypeError('a watch starts either with a "snapshot" or "after" a revision, not both');
  }
  return options.snapshot ? fromSnapshot(scope, range, options) : follow(scope, range, options);
}

/** The watch ends with its signal, and with the client. */
async function* follow(
  scope: Scope,
  range: KeyRange,
  { signal, ...options }: WatchOptions,
): AsyncGenerator<Change, void, void> {
  const end = new AbortController();
  const resource = { release: async () => end.abort() };
  try {
    scope.hold(resource);
  } catch (error) {
    throw publicError(error, false, signal);
  }
  const forget = signal === undefined ? null : abortWith(end, signal);
  try {
    yield* followUntil(end.signal, scope, range, options);
  } finally {
    forget?.();
    scope.drop(resource);
  }
}

async function* followUntil(
  signal: AbortSignal,
  scope: Scope,
  range: KeyRange,
  { after, withBefore = false }: WatchOptions,
): AsyncGenerator<Change, void, void> {
  let next = after === undefined ? 0 : after + 1;
  let pauseMs = REOPEN_FIRST_MS;
  for (;;) {
    const create = { ...range, start_revision: next, prev_kv: withBefore, progress_notify: true };
    try {
      for await (const response of watchOnce(scope.etcd, create, { signal, requireLeader: true })) {
        pauseMs = REOPEN_FIRST_MS;
        for (const event of response.events) yield changeOf(scope, event);
        next = nextRevision(response, next);
      }
    } catch (error) {
      await recover(scope, range, error, signal);
    }
    await pause(scope.etcd.clock, pauseMs, signal);
    pauseMs = Math.min(pauseMs * 2, REOPEN_MAX_MS);
  }
}

/** Returns the first revision that the watch has not seen. */
function nextRevision({ created, header, events }: WatchResponse, next: number): number {
  const last = events.at(-1)?.kv?.mod_revision;
  if (last !== undefined) return last + 1;
  // An older start is still being caught up with, while a notice of progress comes after all events.
  if (created && next > 0) return next;
  return Math.max(next, (header?.revision ?? 0) + 1);
}

/** Returns if the watch can continue. */
async function recover(
  scope: Scope,
  range: KeyRange,
  error: unknown,
  signal: AbortSignal,
): Promise<void> {
  const shown = error instanceof EtcdError ? withoutCode(error) : error;
  if (!(shown instanceof EtcdError) || signal.aborted) throw publicError(shown, false, signal);
  if (isTemporary(shown)) return;
  if (!isTokenError(shown)) throw publicError(shown, false, signal);
  // A call with one answer gets a new token on its way.
  await scope.calls.range({ ...range, count_only: true }, scope.optionsOf({ signal }));
}

/** Members cancel a watch with a text in which gRPC's code stands, too. */
function withoutCode(error: EtcdError): EtcdError {
  const text = /^rpc error: code = \w+ desc = (.*)$/s.exec(error.message)?.[1];
  return text === undefined ? error : (errorOfMessage(text) ?? new EtcdError(error.code, text));
}

function changeOf(scope: Scope, { type, kv, prev_kv }: Event): Change {
  return {
    type: type === EventEventType.DELETE ? "delete" : "put",
    entry: scope.entryOf(kv!),
    before: prev_kv === undefined ? null : scope.entryOf(prev_kv),
  };
}

async function* fromSnapshot(
  scope: Scope,
  range: KeyRange,
  options: WatchOptions,
): AsyncGenerator<Change, void, void> {
  /** Revisions of the keys that the reader has seen, by their bytes. */
  const known = new Map<string, number>();
  for (;;) {
    try {
      const after = yield* differences(scope, range, known, options.signal);
      for await (const change of follow(scope, range, { ...options, after })) {
        const { keyBytes, revision } = change.entry;
        if (change.type === "put") known.set(latin1Text(keyBytes), revision);
        else known.delete(latin1Text(keyBytes));
        yield change;
      }
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
    }
  }
}

/** Yields how the keys differ from the known ones, and returns the revision at which they do. */
async function* differences(
  scope: Scope,
  range: KeyRange,
  known: Map<string, number>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Change, number, void> {
  const gone = new Set(known.keys());
  let revision = 0;
  for await (const page of pagesOf(scope, range, { signal })) {
    revision = page.revision;
    for (const kv of page.kvs) {
      const entry = scope.entryOf(kv);
      const key = latin1Text(entry.keyBytes);
      gone.delete(key);
      if (known.get(key) === entry.revision) continue;
      known.set(key, entry.revision);
      yield { type: "put", entry, before: null };
    }
  }
  for (const key of gone) {
    known.delete(key);
    yield { type: "delete", entry: scope.deletedEntry(latin1Bytes(key), revision), before: null };
  }
  return revision;
}
