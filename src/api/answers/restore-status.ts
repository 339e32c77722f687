/** Schemas of the status of a restore. A member needs them from its start, so they have their own door. */
import * as z from "zod/mini";

/** Describes an image. The image stores it until it is adopted. */
export const imageSummary = z.object({
  sourceRevision: z.number(),
  keys: z.number(),
  keptLeases: z.number(),
  droppedLeases: z.number(),
  /** Number of the source's keys that were dropped because they had a lease. */
  droppedKeys: z.number(),
  users: z.number(),
  roles: z.number(),
  /** Whether authentication was enabled in the source. */
  hasAuth: z.boolean(),
});

/** The point in the cluster's archive that is restored, and the warnings about it. */
export const restoredPoint = z.object({
  warnings: z.array(z.string()),
  source: z.exactOptional(z.object({ revision: z.int(), wallMs: z.number() })),
});

/** A later release may have more phases. */
export const restoreStatus = z.object({
  id: z.string(),
  phase: z.string(),
  doneBytes: z.int(),
  totalBytes: z.int(),
  hasArchive: z.boolean(),
  clusterRevision: z.optional(z.int()),
  ...restoredPoint.shape,
  summary: z.optional(z.record(z.string(), z.unknown())),
  preview: z.optional(z.record(z.string(), z.unknown())),
  revision: z.optional(z.int()),
  error: z.optional(z.string()),
});
