/** Disks that are cheap to create and to copy. */
import type { Disk } from "../../../src/io/index.ts";
import { WriteAheadLog } from "../../../src/wal/index.ts";

export const WAL_SEGMENT_BYTES = 16 << 10;
const PREALLOCATED_BYTES_MAX = 64 << 10;

/** Limits preallocation, because copying megabytes of zeros would take most of the time of a run. */
export function withSmallFiles<Kind extends Disk>(disk: Kind): Kind {
  const open = disk.open.bind(disk);
  disk.open = (path, options) => {
    const file = open(path, options);
    const preallocate = file.preallocate.bind(file);
    file.preallocate = (sizeBytes) => preallocate(Math.min(sizeBytes, PREALLOCATED_BYTES_MAX));
    return file;
  };
  return disk;
}

/** Runs a function during which the logs that restores and repairs write have small segments, too. */
export function withSmallLogs<Result>(run: () => Result): Result {
  const { create, open } = WriteAheadLog;
  WriteAheadLog.open = (options, ...rest) =>
    open({ segmentBytes: WAL_SEGMENT_BYTES, ...options }, ...rest);
  WriteAheadLog.create = (options, ...rest) =>
    create({ ...options, segmentBytes: WAL_SEGMENT_BYTES }, ...rest);
  try {
    return run();
  } finally {
    Object.assign(WriteAheadLog, { create, open });
  }
}

/** Copies the files as a snapshot of a volume does: all at one instant, whether they are synced or not. */
export function copyDirectory(from: Disk, to: Disk, path: string): void {
  if (!from.exists(path)) return;
  to.makeDirectory(path);
  for (const name of from.list(path)) {
    const child = `${path}/${name}`;
    if (from.isDirectory(child)) {
      copyDirectory(from, to, child);
      continue;
    }
    const [source, target] = [
      from.open(child, { readOnly: true }),
      to.open(child, { create: true }),
    ];
    const bytes = new Uint8Array(source.sizeBytes());
    source.readAt(bytes, 0, bytes.length, 0);
    target.writeAt(bytes, 0, bytes.length, 0);
    target.syncNow();
    source.close();
    target.close();
  }
  to.syncDirectory(path);
}
