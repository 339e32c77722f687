/** What a member reports to `doctor` so that it can be examined as if it were about to lead. None of it is secret. */
import * as z from "zod/mini";

export const diagnostics = z.object({
  /** The values in effect of the settings that affect the whole cluster. */
  settings: z.array(
    z.object({
      name: z.string(),
      value: z.string(),
      /** Whether a difference between members can stop writes or backups. */
      isCritical: z.boolean(),
    }),
  ),
  /** Null without an archive. */
  archive: z.nullable(
    z.object({
      /** An `ArchiveAccess`, or a value of a later release. */
      access: z.string(),
      /** IDs of the encryption keys. The last one encrypts new objects. */
      keyIds: z.array(z.string()),
      /** A `RestoreTestFailure`; null unless this member leads and the latest restore test has failed. */
      restoreTestFailure: z.nullable(z.string()),
      /** The timeline that the cluster writes, or "". */
      timeline: z.string(),
    }),
  ),
  /** IDs of the other clusters whose members have just tried to connect to this member as their peer. */
  foreignClusterIds: z.array(z.string()),
});

export type Diagnostics = z.output<typeof diagnostics>;
