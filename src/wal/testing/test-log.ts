import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { watchOpenFiles } from "../../io/testing/open-files.ts";
import { readBatchHeader, writeBatchHeader } from "../batch-header.ts";
import { listSegments } from "../recovery.ts";
import { verifyLog } from "../verify-log.ts";
import { WriteAheadLog } from "../write-ahead-log.ts";

export const DIRECTORY = "/member/wal";

export function entryAt(index, term = 1, bytes = 5, kind = 0) {
  return { index, term, kind, data: new Uint8Array(bytes).fill(index) };
}

/** A new log on a disk of its own. A segment's first batch has 288 bytes, and one from `commit` has 216 by default. */
export class TestLog {
  disk = new FaultDisk();
  openFiles = watchOpenFiles(this.disk);
  failures = [];

  constructor(options = {}, beginning = undefined) {
    this.disk.makeDirectory("/member");
    this.options = { disk: this.disk, directory: DIRECTORY, segmentBytes: 4096, ...options };
    this.log = WriteAheadLog.create(this.options, { memberId: 5n, clusterId: 6n }, beginning);
    this.log.onFailure = (error) => this.failures.push(error.code);
  }

  /** Writes one batch, with a hard state if `commit` is given. */
  write(entries, commit = undefined) {
    this.log.append(entries, commit === undefined ? null : { term: 9, vote: 5n, commit });
    this.log.flush(() => {});
    return this;
  }

  /** Writes `count` batches, each with one committed entry. */
  commit(count, bytes = 5) {
    for (let i = 0; i < count; i++) {
      const index = this.log.lastIndex() + 1;
      this.write([entryAt(index, 1, bytes)], index);
    }
    return this;
  }

  /** Returns the path of the nth segment. */
  path(at = 0) {
    return `${DIRECTORY}/${listSegments(this.disk, DIRECTORY).at(at).file}`;
  }

  /** Replaces a file's content by what `change` returns, or by what it has made of its argument. */
  edit(change, path = this.path()) {
    const before = this.disk.contents(path);
    const after = change(before) ?? before;
    const file = this.disk.open(path);
    file.truncate(0);
    file.writeAt(after, 0, after.length, 0);
    file.close();
    return this;
  }

  /** Opens the log as a start does, closes it again, and returns what it held. */
  recover(appliedIndex = 0, fromIndex = appliedIndex) {
    const { log, recovered } = WriteAheadLog.open(this.options, appliedIndex, fromIndex);
    log.close();
    return recovered;
  }

  verify() {
    return verifyLog(this.disk, DIRECTORY);
  }
}

/** Returns a change for `TestLog.edit` that flips a bit at each position. */
export const flipped =
  (...positions) =>
  (bytes) => {
    for (const position of positions) bytes[position] ^= 1;
  };

/** Returns a change for `TestLog.edit` that sets fields of a batch header, with a valid checksum. */
export const withHeader = (offset, fields) => (bytes) => {
  const header = readBatchHeader(bytes, offset);
  writeBatchHeader(bytes, offset, {
    ...header,
    ...fields,
    previous: { ...header.previous, ...fields.previous },
  });
};

/** Returns a change for `TestLog.edit` that truncates the file. */
export const cutAt = (length) => (bytes) => bytes.subarray(0, length);
