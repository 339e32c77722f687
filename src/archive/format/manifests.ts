/** Small objects of an archive: how a timeline began, the parts of a base, and the result of a restore. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { CborError, type CborValue, decodeCbor, encodeCbor } from "../../base/cbor.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import type { EntryIdentity, Mark } from "./log-object.ts";

/** Settings of the members that decide what an entry does. A replay needs the same ones. */
export interface ReplaySettings {
  readonly leaseTtlSecondsMin: number;
  /** See `openReplicatedState`. */
  readonly previousEtcdVersion: number;
}

/**
 * Why a timeline began. `first`: the archive had no other one. `gap`: the members of its parent could
 * not continue there. `copy`: other members began it, for example after a restore. `rollback`: an
 * operator made it from an earlier state. Release 0.2.0 did not record the reason.
 */
export type TimelineOrigin = "first" | "gap" | "copy" | "rollback" | "unknown";

/** Beginning of an unbroken history. */
export interface Timeline {
  readonly clusterId: bigint;
  readonly wallMs: number;
  /** Timeline of the same cluster that ended before, or "". */
  readonly parent: string;
  /** Entry after which the log of this timeline begins. */
  readonly start: EntryIdentity;
  /** Null unless the log begins with the first entry, so that a replay needs no base. */
  readonly replay: ReplaySettings | null;
  /** Whether nothing is acknowledged before it is archived, so that an empty log misses nothing. */
  readonly isComplete: boolean;
  readonly origin: TimelineOrigin;
  /** Random id that tells this timeline from one with the same name; empty for release 0.2.0. */
  readonly id: string;
  /** Id of the instance that wrote this object, with a random suffix if it was lost and written again. */
  readonly creator: string;
  /** Epoch of the parent at the time of a gap. */
  readonly parentEpoch: number;
  /** False if clients had changed nothing since the cluster was restored, or since it last archived. */
  readonly hasChanges?: boolean;
  /** Set if `restore --create` began the cluster, which serves no keys until a restore has finished. */
  readonly isForRestore?: boolean;
}

/** Record that a timeline became the current one. */
export interface TimelineSwitch {
  readonly timeline: string;
  readonly wallMs: number;
}

export function encodeSwitch({ timeline, wallMs }: TimelineSwitch): Uint8Array {
  return encodeCbor([timeline, wallMs]);
}

export function decodeSwitch(name: string, content: Uint8Array): TimelineSwitch {
  return decode(name, content, (row) => {
    const [timeline, wallMs] = row as [string, number];
    return { timeline, wallMs };
  });
}

/** File in parts, named by their digests. */
export interface StoredFile {
  readonly sizeBytes: number;
  readonly digests: readonly Uint8Array[];
}

export const NO_FILE: StoredFile = { sizeBytes: 0, digests: [] };

/** Database file as of one entry, in parts. */
export interface Base {
  readonly mark: Mark;
  /** Number of the newest log object when the base was taken. Entries after it are in later ones. */
  readonly logNumber: number;
  readonly sizeBytes: number;
  readonly partBytes: number;
  /**
   * Random bytes before each part in its digest. Names of parts have these digests, and would otherwise
   * tell everybody who guesses the content of an encrypted part whether the guess is right.
   */
  readonly salt: Uint8Array;
  /** SHA-256 of the salt and the bytes of each part. */
  readonly digests: readonly Uint8Array[];
  /** Checkpoint of the key index, without which a start reads all keys; empty if there was none. */
  readonly index: StoredFile;
  readonly replay: ReplaySettings;
}

/** Result of trying a restore. */
export interface Proof {
  readonly wallMs: number;
  /** Entry and revision of the state that was restored. */
  readonly index: number;
  readonly revision: number;
  readonly tookMs: number;
  /** Reason of the failure, or the difference of the state; "" if it was equal. */
  readonly problem: string;
}

export function encodeProof({ wallMs, index, revision, tookMs, problem }: Proof): Uint8Array {
  return encodeCbor([wallMs, index, revision, Math.round(tookMs), problem]);
}

export function decodeProof(name: string, content: Uint8Array): Proof {
  return decode(name, content, (row) => {
    const [wallMs, index, revision, tookMs, problem] = row as [
      number,
      number,
      number,
      number,
      string,
    ];
    return { wallMs, index, revision, tookMs, problem };
  });
}

export function encodeTimeline(timeline: Timeline): Uint8Array {
  const { clusterId, wallMs, parent, start, replay, isComplete } = timeline;
  const first = [start.index, start.term, start.digest];
  const settings = replay && rowOfSettings(replay);
  const identity = [timeline.origin, timeline.id, timeline.creator, timeline.parentEpoch];
  const row = [clusterId, wallMs, parent, first, settings, isComplete, ...identity];
  return encodeCbor([
    ...row,
    timeline.hasChanges ?? true,
    ...(timeline.isForRestore ? [true] : []),
  ]);
}

export function decodeTimeline(name: string, content: Uint8Array): Timeline {
  return decode(name, content, (row) => {
    const [clusterId, wallMs, parent, start, settings = null, isComplete = false] = row as [
      bigint,
      number,
      string,
      [number, number, Uint8Array],
      SettingsRow?,
      boolean?,
    ];
    const [index, term, digest] = start;
    const replay = settings && settingsOf(settings);
    const [origin = "unknown", id = "", creator = "", parentEpoch = 0] = row.slice(6) as [
      TimelineOrigin?,
      string?,
      string?,
      number?,
    ];
    const begun = { clusterId, wallMs, parent, start: { index, term, digest }, replay, isComplete };
    const [hasChanges, isForRestore] = [row[10] !== false, row[11] === true];
    return { ...begun, origin, id, creator, parentEpoch, hasChanges, isForRestore };
  });
}

/** Returns the empty database from which a replay begins, or null if the log begins later. */
export function emptyBase({ wallMs, replay }: Timeline): Base | null {
  if (replay === null) return null;
  const mark = { wallMs, index: 0, revision: 1 };
  const nothing = { ...NO_FILE, index: NO_FILE, partBytes: 0, salt: EMPTY_BYTES };
  return { mark, logNumber: 0, ...nothing, replay };
}

type SettingsRow = [leaseTtlSecondsMin: number, previousEtcdVersion: number];

function rowOfSettings(settings: ReplaySettings): SettingsRow {
  return [settings.leaseTtlSecondsMin, settings.previousEtcdVersion];
}

function settingsOf([leaseTtlSecondsMin, previousEtcdVersion]: SettingsRow): ReplaySettings {
  return { leaseTtlSecondsMin, previousEtcdVersion };
}

export function encodeBase(base: Base): Uint8Array {
  const { mark, replay, logNumber, sizeBytes, partBytes, salt, digests, index } = base;
  return encodeCbor([
    [mark.wallMs, mark.index, mark.revision],
    logNumber,
    sizeBytes,
    partBytes,
    digests,
    rowOfSettings(replay),
    salt,
    [index.sizeBytes, index.digests],
  ]);
}

export function decodeBase(name: string, content: Uint8Array): Base {
  return decode(name, content, (row) => {
    const [mark, logNumber, sizeBytes, partBytes, digests, replay, salt = EMPTY_BYTES, index] =
      row as [
        [number, number, number],
        number,
        number,
        number,
        Uint8Array[],
        SettingsRow,
        Uint8Array?,
        [number, Uint8Array[]]?,
      ];
    const [wallMs, entry, revision] = mark;
    return {
      mark: { wallMs, index: entry, revision },
      logNumber,
      sizeBytes,
      partBytes,
      salt,
      index: index === undefined ? NO_FILE : { sizeBytes: index[0], digests: index[1] },
      digests,
      replay: settingsOf(replay),
    };
  });
}

export function decode<Value>(
  name: string,
  content: Uint8Array,
  read: (row: readonly CborValue[]) => Value,
): Value {
  try {
    return read(decodeCbor(content) as readonly CborValue[]);
  } catch (error) {
    if (!(error instanceof CborError || error instanceof TypeError)) throw error;
    throw new ArchiveProblem(`${name} is corrupt: ${error.message}`);
  }
}
