/** The requests with which an operator restores a running cluster, and their response. */

export const RESTORE_ID = /^[0-9a-f]{32}$/;
export const RESTORE_CHUNK_BYTES_MAX = 256 * 1024;

export type RestoreMoment = { readonly wallMs: number } | { readonly revision: number };

export type RestoreAction =
  | {
      readonly action: "begin";
      /** The size of a database that the client will upload, or a point in the cluster's archive. */
      readonly source: { readonly sizeBytes: number } | RestoreMoment;
      readonly keepLeases: boolean;
      /** A dry run only produces the preview. It cannot be committed, and never replaces another restore. */
      readonly isDryRun?: boolean;
    }
  | {
      readonly action: "upload";
      readonly id: string;
      readonly offset: number;
      readonly chunk: Uint8Array;
      /** With the last chunk, the minimum that the commit will have. A higher one builds the image again. */
      readonly minRevision?: number;
    }
  | {
      readonly action: "commit";
      readonly id: string;
      readonly withUsers: boolean;
      /** Lowest revision that the cluster and its keys may have after the restore. */
      readonly minRevision?: number;
    }
  | { readonly action: "status" | "abandon"; readonly id: string };

export const RESTORE_PHASES = [
  "uploading",
  "building",
  "verifying",
  "ready",
  "distributing",
  "archiving",
  "committing",
  "done",
  "failed",
] as const;

/** The part of an image's summary that the server uses. */
export interface ImageFacts {
  readonly sourceRevision: number;
  /** Range of the mod revisions that the keys have in the image. It is empty if there are no keys. */
  readonly firstRevision: number;
  readonly lastRevision: number;
  readonly sizeBytes: number;
}

/** The part of a preview that lists what a cluster that awaits its restore adopts from the source. */
export interface SettingsPreview {
  readonly settings: Readonly<Record<string, string>>;
  /** A prefix is quoted and escaped. A limit of 0 means that there is none. */
  readonly prefixQuotas: readonly { prefix: string; limitBytes: number; putsPerSecond: number }[];
}

export interface RestoreStatus {
  readonly id: string;
  phase: (typeof RESTORE_PHASES)[number];
  /** Progress of the phase. Both are 0 if it is unknown. */
  doneBytes: number;
  totalBytes: number;
  readonly hasArchive: boolean;
  /** The cluster's revision when the restore began. */
  readonly clusterRevision?: number;
  warnings: string[];
  /** The point in the cluster's archive that is restored. */
  source?: { readonly revision: number; readonly wallMs: number };
  summary?: ImageFacts;
  preview?: object;
  /** The revision after the restore. */
  revision?: number;
  error?: string;
}
