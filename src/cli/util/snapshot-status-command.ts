/** `snapshot status`, in etcdutl and, for older scripts, in etcdctl. */
import { DiskError, type DiskFile } from "../../io/index.ts";
import { type SnapshotStatus, snapshotStatus } from "../../storage/offline/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import { byteSizeText } from "../output/index.ts";
import type { UtilityContext } from "./context.ts";
import { type Fact, factPrinter } from "./facts.ts";

const FACTS: readonly Fact<SnapshotStatus>[] = [
  {
    heading: "HASH",
    key: "hash",
    field: "Hash",
    value: ({ hash }) => hash,
    text: ({ hash }) => hash.toString(16),
  },
  { heading: "REVISION", key: "revision", field: "Revision", value: ({ revision }) => revision },
  // etcd 3.5 counts the rows of all buckets; 3.7 counts the existing keys.
  {
    heading: "TOTAL KEYS",
    key: "totalKey",
    field: "Keys",
    value: ({ totalRows }) => totalRows,
    only: "3.5",
  },
  {
    heading: "TOTAL KEYS",
    key: "totalKey",
    field: "Keys",
    value: ({ liveKeys }) => liveKeys,
    only: "3.7",
  },
  {
    heading: "TOTAL SIZE",
    key: "totalSize",
    field: "Size",
    value: ({ sizeBytes }) => sizeBytes,
    text: ({ sizeBytes }) => byteSizeText(sizeBytes),
  },
  {
    heading: "VERSION",
    key: "version",
    field: "Version",
    value: ({ storageVersion }) => storageVersion,
    only: "3.7",
  },
];

export async function printSnapshotStatus(context: UtilityContext, flags: FlagSet): Promise<void> {
  if (flags.words.length !== 1) {
    badArguments("snapshot status requires exactly one argument");
  }
  const path = flags.words[0]!;
  if (!context.disk.exists(path)) {
    throw new ExitError(ExitCode.error, `stat ${path}: no such file or directory`);
  }
  const print = factPrinter(FACTS, flags.text("write-out"), context.output);
  const status = readStatus(context, path);
  if ("failure" in status) throw new ExitError(ExitCode.error, status.failure);
  context.io.stdout.write(print(status));
}

const PERHAPS_IN_USE =
  "If this file belongs to a running member, it may have changed while it was being " +
  "read. Use `etcdctl snapshot save` to get a consistent copy.";

function readStatus(
  { disk, newDigest }: UtilityContext,
  path: string,
): SnapshotStatus | { failure: string } {
  if (disk.isDirectory(path)) return { failure: "invalid database" };
  try {
    const file = disk.open(path, { readOnly: true });
    try {
      const status = snapshotStatus(file, newDigest);
      // A member that writes meanwhile looks like damage.
      return "failure" in status && mayBeInUse(file)
        ? { failure: `${status.failure}\n${PERHAPS_IN_USE}` }
        : status;
    } finally {
      file.close();
    }
  } catch (error) {
    if (error instanceof DiskError) return { failure: error.message };
    throw error;
  }
}

export function mayBeInUse(file: DiskFile): boolean {
  try {
    return !file.tryLock();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    // Some file systems cannot lock a file that is open for reading only.
    return true;
  }
}
