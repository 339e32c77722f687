/**
 * Interface to the other members for a repair. `client-peers.ts` implements it over the network.
 */

import type { Member } from "../../../state/cluster/index.ts";
import type { StagedFile } from "../../install/staged-file.ts";

/** Status reported by a member. */
export interface PeerStatus {
  readonly endpoint: string;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly appliedIndex: number;
  readonly isLearner: boolean;
  readonly hasLeader: boolean;
  /** Whether it leads and holds the witness, which makes it a quorum by itself. */
  readonly isHolder: boolean;
  /** Ids of members with a CORRUPT alarm; 0n stands for all members. */
  readonly corrupt: readonly bigint[];
}

export type CreateFile = (sizeBytes: number) => Pick<StagedFile, "write">;

/** Each method throws RepairProblem when the cluster does not answer or refuses. */
export interface RepairPeers {
  /** Returns the status of every endpoint that answers. */
  statuses(): Promise<PeerStatus[]>;
  /** Returns the members that the majority agrees on. */
  members(): Promise<Member[]>;
  /** Removes a member. Succeeds also if the member was removed before. */
  remove(memberId: bigint): Promise<void>;
  /** Adds a member and returns its id. */
  add(peerUrls: readonly string[], isLearner: boolean): Promise<bigint>;
  /** Writes the whole database of the member to the file that `create` returns, and checks its SHA-256. */
  fetchDatabase(endpoint: string, create: CreateFile): Promise<void>;
}
