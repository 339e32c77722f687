export { FENCE_ALARMS } from "./archive/lift-fence.ts";
export { recordArchiveUse } from "./archive/outdated-archive.ts";
export { startProblems } from "./check-start.ts";
export type { FindPeers, PeerSide } from "./network/peer-side.ts";
export { sendExitNotice } from "./overview/exit-notices.ts";
export type { MemberHost, RunningMember } from "./running-member.ts";
export { stopAfterArchiving, UnarchivedWrites } from "./running-member.ts";
export { warmUpDatabase } from "./runtime/warm-up-database.ts";
export { ListenerProblem, startMember } from "./system-platform.ts";
