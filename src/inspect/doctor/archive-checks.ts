/** Checks that all members use the same archive, and that it can restore the latest state. */
import { accessFindings, keyFindings } from "./archive-access-checks.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, DAY_SECONDS, each, namesOf, reporting } from "./member-check.ts";
import { type Fact, UNKNOWN } from "./member-report.ts";

const ARCHIVE_LAG_SECONDS = 60;
const PROOF_DAYS = 2;

const archiveOfEach = each(
  "archive",
  "Can the latest state be restored from the archive?",
  (report, name) => {
    if (!report.archive) return null;
    const { lagSeconds, proofAgeSeconds, hasProofFailed, isApart } = report.archive;
    const details = report.diagnostics?.archive;
    if (isApart) {
      const what = `${name} uses a different archive than the leader, so neither archive is complete.`;
      const remedy =
        "Set the same --archive on all members. The archive must be a " +
        "bucket, or a directory that all machines share.";
      return { severity: "fault", what, remedy };
    }
    if (report.archive.lacksObjects) {
      const what =
        "The latest state cannot be restored from the archive: objects are missing or cannot be listed.";
      const remedy =
        `${name} is uploading the database again. That is expected if it has released its log during an ` +
        `outage of the archive. Otherwise, check that member's log, and ` +
        "check the bucket for lifecycle rules that delete objects.";
      return { severity: "fault", what, remedy };
    }
    if (report.archive.isNotCurrent) {
      const what =
        "This cluster is not writing to the current timeline of its " +
        "archive, so a restore would not use its data.";
      const remedy =
        "If a quorum recovery has removed these members, stop them, because the survivor has the current " +
        "data. Otherwise, and unless this cluster is a test copy, run: cairn archive promote URL " +
        (details?.timeline
          ? `--timeline ${details.timeline}. `
          : `--timeline NAME. The log of ${name} has the name. `) +
        "If you have just done so, wait a few seconds and check again.";
      return { severity: "fault", what, remedy };
    }
    const testFailure = hasProofFailed
      ? restoreTestFinding(details?.restoreTestFailure, name)
      : null;
    if (testFailure?.severity === "fault") return testFailure;
    if (lagSeconds !== undefined && lagSeconds > ARCHIVE_LAG_SECONDS) {
      const what = `Writes from the last ${Math.round(lagSeconds)} s have not been archived.`;
      return {
        severity: "fault",
        what,
        remedy: `Search the log of ${name} for "failed to archive".`,
        isSymptom: true,
      };
    }
    if (testFailure !== null) return testFailure;
    const days = Math.floor(proofAgeSeconds / DAY_SECONDS);
    if (days < PROOF_DAYS) {
      const { gapEndMs, isRetentionStalled } = report.archive;
      if (isRetentionStalled) return stalledRetention(name);
      return gapEndMs === undefined ? null : oldGap(gapEndMs);
    }
    const what = `No restore test of the archive has passed for ${days} days.`;
    return {
      severity: "risk",
      what,
      remedy: "Test a restore manually: cairn archive test-restore URL",
    };
  },
);

/** Returns the archive's lag, which only a leader reports. */
export function archiveLagSeconds({ members }: ClusterFacts): Fact<number> {
  const lags = members.flatMap(({ report }) => report?.archive?.lagSeconds ?? []);
  return lags.length === 0 ? UNKNOWN : Math.max(...lags);
}

/** `failure` is undefined if the caller may not read the member's diagnostics. */
function restoreTestFinding(failure: string | null | undefined, name: string): Finding {
  if (failure === "resources") {
    return {
      severity: "risk",
      what: `The latest restore test could not run, because ${name} lacked memory or disk space.`,
      remedy:
        "To see how much it needs, run: cairn archive list URL. Until the members have that " +
        "much, test the archive on another machine: cairn archive test-restore URL",
    };
  }
  const what =
    failure === "mismatch"
      ? "The latest restore test restored data that did not match the cluster's."
      : "The latest restore test failed.";
  const remedy =
    "To see the cause, run: cairn archive list URL. To find corrupt objects, run: cairn archive verify URL";
  return { severity: "fault", what, remedy };
}

/** The gap cannot be repaired, and the latest state does not depend on it, so it is only a note. */
function oldGap(endMs: number): Finding {
  const end = new Date(Math.ceil(endMs / 1000) * 1000).toISOString().replace(".000", "");
  return {
    severity: "note",
    what: `The archive has lost objects, so it cannot restore some times before ${end}.`,
    remedy:
      "To see the times that can be restored, run: cairn archive list URL. Check the bucket " +
      "for lifecycle rules that delete objects. This note ends when the gap expires.",
    mayBeFault: true,
  };
}

function stalledRetention(name: string): Finding {
  return {
    severity: "risk",
    what: "Expired objects cannot be removed from the archive, so it keeps more history than intended.",
    remedy:
      `Search the log of ${name} for "failed to remove expired archive objects". Allow the members to delete ` +
      "objects, and make --archive-retention longer than the bucket's retention lock.",
  };
}

/** Only the leader writes the archive, so a member with other settings goes unnoticed until it leads. */
function archiveSettingsFindings(facts: ClusterFacts): Finding[] {
  const known = reporting(facts).filter(({ report }) => report.archiveDigest !== undefined);
  const without = known.filter(({ report }) => report.archiveDigest === "");
  const archiving = known.filter(({ report }) => report.archiveDigest !== "");
  const groups = [...Map.groupBy(archiving, ({ report }) => report.archiveDigest).values()];
  const problems: string[] = [];
  if (archiving.length > 0 && without.length > 0) {
    problems.push(
      `An archive is configured on ${namesOf(archiving)}, but not on ${namesOf(without)}. ` +
        "Backups stop unless a member with the archive can lead.",
    );
  }
  if (groups.length > 1) {
    problems.push(
      `The members have different archive addresses: one on ${groups.map(namesOf).join(", another on ")}.`,
    );
  }
  const remedy =
    "Give all members the same --archive (ETCD_ARCHIVE), credentials and " +
    "encryption key. Restart the members that you changed, one at a time.";
  return problems.map((what) => ({ severity: "fault", what, remedy }));
}

/** The commands for an encrypted archive need its keys. */
function withKeyFile(finding: Finding, facts: ClusterFacts): Finding {
  const isEncrypted = reporting(facts).some(
    ({ report }) => report.diagnostics?.archive?.keyIds.length,
  );
  if (!isEncrypted) return finding;
  const remedy = finding.remedy.replace(/archive [\w-]+ URL/g, "$& --archive-key-file KEY_FILE");
  return { ...finding, remedy };
}

export const archive: ClusterCheck = {
  ...archiveOfEach,
  look: (facts) => [
    ...archiveSettingsFindings(facts),
    ...archiveOfEach.look(facts).map((finding) => withKeyFile(finding, facts)),
    ...accessFindings(facts),
    ...keyFindings(facts),
  ],
};
