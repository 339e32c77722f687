/** Counts the commands that were applied since the process started, with replayed ones. */
export class ApplyCounters {
  puts = 0;
  putBytes = 0;
  deletes = 0;
  /** Transactions with more than one operation. */
  txns = 0;
  ranges = 0;
  leasesGranted = 0;
  leasesRevoked = 0;
  /** Leases whose deadline passed while this member led. */
  deadlinesPassed = 0;

  notePut(bytes: number): void {
    this.puts++;
    this.putBytes += bytes;
  }
}
