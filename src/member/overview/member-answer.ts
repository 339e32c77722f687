/**
 * State of one member, which it tells the others when they ask for it. Answers are JSON, so that a later version can
 * add to them.
 */
import * as z from "zod/mini";
import { diagnostics, management, peerProblem } from "../../api/answers/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import type { MemberReport } from "../../inspect/doctor/index.ts";
import { JSON_ID, jsonText } from "../data/json-ids.ts";

const numbers = z.array(z.number());

const FORM = z.object({
  /** Time of its clock. */
  wallMs: z.number(),
  uptimeSeconds: z.number(),
  /** Time since it became the leader; null if it does not lead. */
  ledSeconds: z.nullable(z.number()),
  dbBytes: z.number(),
  load: z.object({
    requestsPerSecond: z.number(),
    p50Ms: z.number(),
    p99Ms: z.number(),
    diskSyncP99Ms: z.number(),
    history: z.object({
      stepSeconds: z.number(),
      requestsPerSecond: numbers,
      p99Ms: numbers,
      diskSyncP99Ms: numbers,
    }),
  }),
  report: z.object({
    version: z.string(),
    leader: JSON_ID,
    isCutOff: z._default(z.boolean(), false),
    appliedIndex: z.number(),
    inUseBytes: z.number(),
    quotaBytes: z.number(),
    reclaimableBytes: z._default(z.number(), 0),
    space: z.optional(
      z.object({
        liveBytes: z.number(),
        historyBytes: z.number(),
        leaseBytes: z.number(),
        otherBytes: z.number(),
        pinnedBytes: z.number(),
        logBytes: z.number(),
      }),
    ),
    isDiskFull: z._default(z.boolean(), false),
    compactedWhenFullSeconds: z._default(z.number(), 0),
    prefixQuotas: z.array(
      z.object({ prefix: z.string(), limitBytes: z.number(), usedBytes: z.number() }),
    ),
    revision: z.number(),
    compactRevision: z.number(),
    keys: z.number(),
    isMemoryFull: z._default(z.boolean(), false),
    corruption: z._default(z.nullable(z.string()), null),
    divergedIds: z._default(z.array(JSON_ID), []),
    peerProblems: z.optional(z.array(z.object(peerProblem.shape))),
    diskFreeBytes: z.optional(z.number()),
    stalledSeconds: z.number(),
    syncSeconds: z.number(),
    roundTripSeconds: z.number(),
    heartbeatMs: z.number(),
    openFiles: z.number(),
    openFilesMax: z.number(),
    pendingEvents: z.number(),
    hasUnusableTlsFiles: z._default(z.boolean(), false),
    expiries: z.array(z.object({ side: z.string(), of: z.string(), time: z.number() })),
    archive: z.nullable(
      z.object({
        lagSeconds: z.number(),
        proofAgeSeconds: z.number(),
        hasProofFailed: z.boolean(),
        isApart: z._default(z.boolean(), false),
        lacksObjects: z._default(z.boolean(), false),
        isRetentionStalled: z._default(z.boolean(), false),
        isNotCurrent: z._default(z.boolean(), false),
      }),
    ),
    archiveDigest: z.optional(z.string()),
    diagnostics: z.optional(diagnostics),
    management: z.optional(z.nullable(z.object(management.shape))),
    isSynced: z.boolean(),
  }),
});

export type MemberAnswer = z.output<typeof FORM> & {
  readonly report: Omit<MemberReport, "clockAheadMs">;
};

export function encodeAnswer(answer: MemberAnswer): Uint8Array {
  return utf8(jsonText(answer));
}

/** Returns null for an answer of a version that tells less. */
export function decodeAnswer(body: Uint8Array): MemberAnswer | null {
  try {
    return FORM.parse(JSON.parse(utf8Text(body)));
  } catch {
    return null;
  }
}
