/**
 * Decides whether a whole cluster has stopped without any acknowledged write outside its archive.
 *
 * A voter records its stop only after it has ceased to take part in Raft, and withdraws the record
 * before it takes part again. So once a quorum has records, nothing more can be committed, and each
 * committed entry is in one of their logs. An entry that they hold beyond the archive is harmless if the
 * leader that appended it has a record too, which shows that it did not commit the entry.
 */
import { majorityOf } from "../base/majority.ts";

/** State of a voter when it stopped. Its log had no membership change that it had not applied. */
export interface StopRecord {
  readonly memberId: bigint;
  /** IDs of all voters, in ascending order. */
  readonly voters: readonly bigint[];
  readonly commit: number;
  readonly lastIndex: number;
  /** Terms of the entries after `commit`. */
  readonly uncommittedTerms: readonly number[];
  /** Latest term in which this process was the leader; 0 if there is none. */
  readonly ledTerm: number;
}

/** `records` are those that were not withdrawn. `archivedIndex` is the last entry in the archive. */
export function isCleanStop(records: readonly StopRecord[], archivedIndex: number): boolean {
  const archived = records.filter(({ commit }) => commit <= archivedIndex);
  const ledTerms = new Set(archived.map(({ ledTerm }) => ledTerm));
  const complete = archived.filter(
    ({ lastIndex, uncommittedTerms }) =>
      lastIndex <= archivedIndex || uncommittedTerms.every((term) => ledTerms.has(term)),
  );
  return complete.some(({ voters }) => {
    const agreeing = complete.filter((record) => record.voters.join() === voters.join());
    return new Set(agreeing.map(({ memberId }) => memberId)).size >= majorityOf(voters.length);
  });
}
