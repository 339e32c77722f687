/** Collects what this member tells about itself. */
import type { ArchiveState } from "../../api/index.ts";
import { CAIRN_VERSION } from "../../base/version.ts";
import { type ArchiveReport, latenciesOf } from "../../inspect/doctor/index.ts";
import { processSample } from "../../io/bun/index.ts";
import { diagnosticsOf } from "../monitoring/diagnostics.ts";
import { peerSamples } from "../monitoring/peer-samples.ts";
import { archiveDigest } from "../monitoring/shown-settings.ts";
import type { EdgeParts } from "../network/edge-parts.ts";
import { peerProblemsOf } from "../network/peer-problems.ts";
import { expiriesOf, hasUnusableTlsFiles } from "../network/prepare-tls.ts";
import { managementOf } from "./management-of.ts";
import type { MemberAnswer } from "./member-answer.ts";
import { isCutOff } from "./member-status.ts";

/** The console asks every few seconds, and each check costs requests to the archive's store. */
const ACCESS_AGE_MS_MAX = 60_000;

function archiveReportOf(archive: ArchiveState): ArchiveReport {
  const proof = archive.proof();
  return {
    lagSeconds: archive.lagSeconds(),
    proofAgeSeconds: proof?.ageSeconds ?? 0,
    hasProofFailed: proof?.hasFailed ?? false,
    isApart: archive.isApart(),
    lacksObjects: archive.isRestorable() === false,
    isRetentionStalled: archive.isRetentionStalled(),
    isNotCurrent: archive.isCurrent() === false,
  };
}

export function ownAnswer(
  { member, config, transport, certificates, clock }: EdgeParts,
  ledSeconds: number | null,
): MemberAnswer {
  const sample = member.sample();
  const { startSeconds, openFiles, openFilesMax } = processSample();
  const { walFsyncSeconds, archive } = member.state.instruments;
  // The caller cannot wait for the store, so it gets the result with its next request.
  void archive?.checkAccess(ACCESS_AGE_MS_MAX);
  const roundTrips = peerSamples(transport).map(({ roundTripSeconds }) => roundTripSeconds);
  const wallMs = clock.wallMs();
  return {
    wallMs,
    uptimeSeconds: Math.round(wallMs / 1000 - (startSeconds ?? wallMs / 1000)),
    ledSeconds,
    dbBytes: sample.databaseFileBytes,
    load: member.load(),
    report: {
      version: CAIRN_VERSION,
      leader: member.state.node.leader(),
      isCutOff: isCutOff({ member, transport }),
      appliedIndex: sample.proposalsAppliedIndex,
      inUseBytes: sample.databaseBytesInUse,
      quotaBytes: Number.isFinite(sample.quotaBytes) ? sample.quotaBytes : 0,
      reclaimableBytes: sample.reclaimableBytes,
      space: sample.space,
      isDiskFull: sample.isDiskFull,
      compactedWhenFullSeconds: sample.compactedWhenFullSeconds,
      prefixQuotas: [...sample.prefixQuotas],
      revision: sample.currentRevision,
      compactRevision: sample.compactRevision,
      keys: sample.keys,
      isMemoryFull: sample.isMemoryFull,
      corruption: sample.corruption,
      divergedIds: [...sample.divergedIds],
      peerProblems: peerProblemsOf({ member, config, transport }),
      diskFreeBytes: sample.diskFreeBytes,
      stalledSeconds: sample.diskStalledSeconds,
      ...latenciesOf(walFsyncSeconds, roundTrips),
      heartbeatMs: config["heartbeat-interval"],
      openFiles: openFiles ?? 0,
      openFilesMax: openFilesMax ?? Number.MAX_SAFE_INTEGER,
      pendingEvents: sample.pendingEvents,
      hasUnusableTlsFiles: hasUnusableTlsFiles(certificates),
      expiries: expiriesOf(certificates),
      archive: archive && archiveReportOf(archive),
      archiveDigest: archiveDigest(config.archive),
      diagnostics: diagnosticsOf({ member, config, transport }),
      management: managementOf({ member, config }),
      isSynced: !config["unsafe-no-fsync"],
    },
  };
}
