/** Finds keys that are missing since a moment, and writes them again. */
import type { KeyValue } from "../../../api/index.ts";
import { EMPTY_BYTES, equalBytes, type KeyRange } from "../../../base/bytes.ts";
import { recordOf } from "../../../transfer/etcd/index.ts";
import {
  expiryChecker,
  TransferError,
  type UndeleteProgress,
  undelete,
  type Write,
} from "../../../transfer/index.ts";
import { ExitCode, ExitError, type FlagSet } from "../../args/index.ts";
import type { Session } from "../session.ts";
import { spoolItems } from "../transfer/files.ts";
import { GrpcStore } from "../transfer/grpc-store.ts";
import { changedKeys, differences, hasOtherDeadline } from "./compare-states.ts";
import type { PastState } from "./past-state.ts";

/** Counts keys that are not written again. */
export interface Skipped {
  writtenSince: number;
  expired: number;
}

interface Sides {
  readonly past: PastState;
  readonly now: PastState;
  readonly skipped: Skipped;
  /** Called for each key that has or gets the current deadline of its lease, because its own was not recorded. */
  readonly onUnrecorded?: (key: Uint8Array) => void;
}

/** Yields the records to write, in the order of their keys. With --exact, the keys to delete come first. */
export async function* lostKeys(
  session: Session,
  flags: FlagSet,
  range: KeyRange,
  { past, now, skipped, onUnrecorded }: Sides,
): AsyncGenerator<Write, void, void> {
  const stateOf = expiryChecker(new GrpcStore(session));
  const isExact = flags.flag("exact");
  if (isExact) {
    // The restored keys may need this space under the quota of their prefix.
    for await (const { before, after } of changedKeys(past, now, range)) {
      if (before !== undefined) continue;
      yield {
        key: after!.key,
        value: EMPTY_BYTES,
        expected: after!.mod_revision,
        isDeletion: true,
      };
    }
  }
  const overwrites = isExact || flags.flag("overwrite");
  const hasOtherExpiry = (before: KeyValue, after: KeyValue): boolean =>
    hasOtherDeadline(before, after) ||
    (isExact && before.expires_ms === undefined && before.lease !== after.lease);
  const isListed = (before: KeyValue, after: KeyValue): boolean =>
    overwrites && (before.is_expiry_inferred === true || hasOtherExpiry(before, after));
  for await (const { before, after } of differences(past, now, range, true, isListed)) {
    if (before === undefined) continue;
    if (after !== undefined && !overwrites) {
      skipped.writtenSince++;
      continue;
    }
    const record = { ...recordOf(before), expected: after?.mod_revision ?? 0 };
    const state = await stateOf(record);
    if (state === "unrecorded") onUnrecorded?.(record.key);
    if (after && equalBytes(before.value, after.value) && !hasOtherExpiry(before, after)) continue;
    if (state !== "expired") yield record;
    else if (flags.flag("with-expired")) yield { ...record, lease: undefined, expiry: undefined };
    else skipped.expired++;
  }
}

/** Writes the keys with `undelete`. `onWritten` gets the number of keys that were written so far. */
export async function writeAgain(
  session: Session,
  lost: AsyncIterable<Write>,
  onWritten: (count: number) => void,
): Promise<UndeleteProgress> {
  try {
    return await undelete(new GrpcStore(session), lost, {
      spool: spoolItems,
      onKey(_key, outcome, count) {
        if (outcome === "written") onWritten(count);
      },
    });
  } catch (error) {
    throw error instanceof TransferError ? new ExitError(ExitCode.error, error.message) : error;
  }
}
