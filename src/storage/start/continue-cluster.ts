/**
 * Creates the log of a member that continues after a restored database, in the same cluster. The
 * log may begin with committed entries.
 */
import type { Disk } from "../../io/index.ts";
import type { Entry } from "../../raft/index.ts";
import { type WalMetadata, WriteAheadLog } from "../../wal/index.ts";
import { releaseFor } from "./older-and-newer.ts";

export interface ContinuedState {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
}

export function continueLog(
  disk: Disk,
  walDirectory: string,
  owner: WalMetadata,
  { appliedIndex, appliedTerm }: ContinuedState,
  committed: readonly Entry[] = [],
  termMin: number = 0,
): void {
  const log = WriteAheadLog.create({ disk, directory: walDirectory, releaseFor }, owner);
  log.replaceBySnapshot(appliedIndex, appliedTerm);
  const { term, index } = committed.at(-1) ?? { term: appliedTerm, index: appliedIndex };
  log.append(committed, { term: Math.max(term, termMin), vote: 0n, commit: index });
  log.close();
}
