export type {
  Configuration,
  ConfigurationRefusal,
  MembershipChange,
} from "./conf-change.ts";
export { isMember, isVoter, membersOf, NO_MEMBERS } from "./conf-change.ts";
export { entriesBytes, fittingCount } from "./entry.ts";
export { ForkedHistory } from "./forked-history.ts";
export type { LogStorage } from "./log-storage.ts";
export { MemoryLog } from "./log-storage.ts";
export { LostLog } from "./lost-log.ts";
export type { Message, Proposal, SnapshotMetadata } from "./message.ts";
export { majorityOf } from "./quorum.ts";
export { RaftMember } from "./raft-member.ts";
export type {
  MemberProgress,
  ProposeResult,
  RaftMemberStatus,
  RaftOptions,
  RaftReady,
  ReadContext,
  ReadState,
  Refusal,
  RoleName,
} from "./ready.ts";
export { RAFT_DEFAULTS } from "./ready.ts";
export type { Entry, HardState } from "./types.ts";
export { ENTRY_COMMAND, ENTRY_MEMBERSHIP } from "./types.ts";
