/** Server flags of the archive: a copy of the cluster in a bucket or a directory. */
import { clusterWide, needsUnit, row } from "./flag-row.ts";

export const archive = [
  row(
    "archive",
    "operator",
    "string",
    "",
    "cairn: continuously back up the cluster to this file://, s3://, gs:// or azblob:// URL.",
  ),
  row(
    "archive-endpoint",
    "operator",
    "string",
    "",
    "cairn: endpoint URL of the object store of --archive and --witness, if it is not the cloud " +
      "provider's default.",
  ),
  row(
    "archive-key-file",
    "operator",
    "string",
    "",
    "cairn: file with the archive's encryption keys. The last key " +
      "encrypts new objects; earlier keys decrypt older ones.",
  ),
  row(
    "archive-key-command",
    "secret",
    "string",
    "",
    "cairn: command that prints the archive's encryption keys, in the format of --archive-key-file.",
  ),
  clusterWide(
    "note",
    needsUnit(
      { min: 1, example: "1s" },
      row(
        "archive-interval",
        "public",
        "duration",
        "1s",
        "cairn: interval at which new writes are uploaded to the archive.",
      ),
    ),
  ),
  clusterWide(
    "note",
    row(
      "archive-takeover",
      "public",
      "bool",
      "true",
      "cairn: allow a single member without data to take over the cluster in the archive. It " +
        "replaces a running member only if that has --archive-sync. Does not apply to self-managed " +
        "members.",
    ),
  ),
  clusterWide(
    "note",
    row(
      "archive-sync",
      "public",
      "bool",
      "false",
      "cairn: acknowledge a write only after it has been archived. Only for single-member clusters.",
    ),
  ),
  needsUnit(
    { min: 0.1, example: "200ms" },
    row(
      "archive-sync-delay",
      "public",
      "duration",
      "0s",
      "cairn: minimum interval between uploads when --archive-sync is set. A higher " +
        "value lowers the object store's request costs but adds write latency.",
    ),
  ),
  row(
    "archive-sync-reads",
    "public",
    "bool",
    "false",
    "cairn: with --archive-sync, check for a takeover before every linearizable read and " +
      "lease renewal. Set it on a machine whose clocks stop while it is suspended.",
  ),
  clusterWide(
    "note",
    needsUnit(
      { min: 100, example: "24h" },
      row(
        "archive-restore-test-interval",
        "public",
        "duration",
        "24h0m0s",
        "cairn: interval between automatic restore tests of the archive; 0 disables them.",
      ),
    ),
  ),
  needsUnit(
    { min: 100, example: "60s" },
    row(
      "shutdown-grace-period",
      "public",
      "duration",
      "30s",
      "cairn: time between SIGTERM and SIGKILL on this platform. A member with the " +
        "last copy of a write tries to archive it until 2s before this time ends.",
    ),
  ),
  clusterWide(
    "note",
    needsUnit(
      { min: 100, example: "5m" },
      row(
        "idle-exit",
        "public",
        "duration",
        "0s",
        "cairn: exit when no member has had clients for this long; 0 means never.",
      ),
    ),
  ),
  clusterWide(
    "risk",
    needsUnit(
      { min: 1000, example: "30d" },
      row(
        "archive-retention",
        "public",
        "duration",
        "720h0m0s",
        "cairn: how long the archive keeps history for point-in-time recovery; 0 keeps everything.",
      ),
    ),
  ),
];
