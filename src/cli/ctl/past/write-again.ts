/** Finds keys that are missing since a moment, and writes them again. */
import { EMPTY_BYTES, type KeyRange } from "../../../base/bytes.ts";
import { recordOf } from "../../../transfer/etcd/index.ts";
import {
  leaseChecker,
  TransferError,
  type UndeleteProgress,
  undelete,
  type Write,
} from "../../../transfer/index.ts";
import { ExitCode, ExitError, type FlagSet } from "../../args/index.ts";
import type { Session } from "../session.ts";
import { spoolItems } from "../transfer/files.ts";
import { GrpcStore } from "../transfer/grpc-store.ts";
import { changedKeys, differences } from "./compare-states.ts";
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
}

/** Yields the records to write, in the order of their keys. With --exact, the keys to delete come first. */
export async function* lostKeys(
  session: Session,
  flags: FlagSet,
  range: KeyRange,
  { past, now, skipped }: Sides,
): AsyncGenerator<Write, void, void> {
  const isAlive = leaseChecker(new GrpcStore(session));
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
  for await (const { before, after } of differences(past, now, range, true, isExact)) {
    if (before === undefined) continue;
    const record = { ...recordOf(before), expected: after?.mod_revision ?? 0 };
    if (after !== undefined && !overwrites) skipped.writtenSince++;
    else if (record.lease === undefined || (await isAlive(record.lease))) yield record;
    else if (flags.flag("with-expired")) yield { ...record, lease: undefined };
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
