/** Restores a moment from an archive into a temporary file, and reads keys from there. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import {
  decodeKeyValue,
  decodeRangeRequest,
  decodeRangeResponse,
  encoded,
  encodeRangeRequest,
  encodeRangeResponse,
  type KeyChange,
  type RangeRequestInit,
  type RangeResponse,
} from "../../../api/index.ts";
import { ArchiveProblem, MissingMoment, type RestoreOptions } from "../../../archive/index.ts";
import { NewerFormat } from "../../../base/newer-format.ts";
import { DiskError, ObjectStoreError } from "../../../io/index.ts";
import { WriteTimes } from "../../../mvcc/index.ts";
import { Lessor } from "../../../state/lease/index.ts";
import { errorOfRevision, KeyExpiries, pendingRange } from "../../../state/machine/index.ts";
import { openFileDatabase, openFileStore } from "../../../storage/offline/index.ts";
import { openArchiveOf } from "../../archive/open-archive-of.ts";
import { ExitCode, ExitError, type FlagSet } from "../../args/index.ts";
import { exitInterrupted } from "../../signals.ts";
import { makeTemporaryDirectory } from "../../temporary-directory.ts";
import type { Session } from "../session.ts";
import { progressOf } from "./archive-progress.ts";
import { type ArchivePlace, isNewest, type Moment, NotArchived } from "./moment.ts";
import { restoreHistory } from "./restore-history.ts";

const EXPECTED = [ArchiveProblem, ObjectStoreError, DiskError, NewerFormat];

export interface ArchivedState {
  readonly revision: number;
  /** Empty for the one that the members continue. */
  readonly timeline: string;
  /** The history of keys reaches back to there. */
  readonly compactRevision: number;
  range(request: RangeRequestInit): RangeResponse;
  /** Returns the changes of a key, the newest first. */
  changes(key: Uint8Array): KeyChange[];
  close(): void;
}

export async function openArchivedState(
  { context, client, bounded }: Session,
  flags: FlagSet,
  place: ArchivePlace,
  moment: Moment,
  keepsHistory = false,
): Promise<ArchivedState> {
  const { disk, clock, onInterrupt } = context;
  const { files } = await openArchiveOf(flags, place.url, clock, place.endpoint);
  const clusterId = (await client.maintenance.status({}, bounded)).header!.cluster_id;
  const directory = makeTemporaryDirectory("cairn-archive-");
  const remove = () => rmSync(directory, { recursive: true, force: true });
  const forget = onInterrupt(() => {
    remove();
    exitInterrupted();
  });
  try {
    const path = join(directory, "db");
    const { timeline, isLatest, warnings } = await restoreHistory(files, clusterId, place, {
      disk,
      path,
      moment: restoredMoment(moment),
      timeline: flags.text("timeline"),
      keepsHistory,
      onProgress: progressOf(context, files.store.url),
    });
    for (const warning of warnings) context.io.stderr.write(`Warning: ${warning}\n`);
    const file = disk.open(path);
    const database = openFileDatabase(file);
    const store = openFileStore(file, database);
    const times = new WriteTimes(database);
    const expiries = new KeyExpiries(new Lessor(database, { ttlSecondsMin: 0 }));
    return {
      // The entry of a mass expiry may have created further revisions.
      revision: Math.min(store.revision(), "revision" in moment ? moment.revision : Infinity),
      timeline: place.isOwn && isLatest ? "" : timeline,
      compactRevision: store.compactRevision(),
      range(init) {
        const request = decodeRangeRequest(encoded(encodeRangeRequest, init));
        const problem = store.revisionProblem(request.revision);
        if (problem !== undefined) throw errorOfRevision(problem);
        const answer = pendingRange(request, store.revision()).readNow(store, expiries);
        return decodeRangeResponse(encoded(encodeRangeResponse, answer));
      },
      changes(key) {
        const changes: KeyChange[] = [];
        store.visitHistory(key, store.revision(), (revision, isDeletion, record) => {
          const event = {
            type: isDeletion ? 1 : 0,
            kv: decodeKeyValue(record),
            prev_kv: undefined,
          };
          if (event.kv.lease !== 0n)
            Object.assign(event.kv, expiries.fieldsAt(store.view(revision), key));
          return changes.push({ event, second: times.secondOf(revision) }) > 0;
        });
        return changes;
      },
      close: () => file.close(),
    };
  } catch (error) {
    if (!(error instanceof Error) || !EXPECTED.some((kind) => error instanceof kind)) throw error;
    const Kind = error instanceof MissingMoment ? NotArchived : ExitError;
    throw new Kind(ExitCode.error, error.message);
  } finally {
    // The open file can be read to the end.
    remove();
    forget();
  }
}

function restoredMoment(moment: Moment): RestoreOptions["moment"] {
  if (isNewest(moment)) return { kind: "newest" };
  return "wallMs" in moment ? { kind: "time", ...moment } : { kind: "revision", ...moment };
}
