export { FENCE_ALARMS } from "./archive/lift-fence.ts";
export { readMarkers, setMarker } from "./data/markers.ts";
export { OwnerRecord } from "./data/owner-record.ts";
export type { FindPeers, PeerSide } from "./network/peer-side.ts";
export { tlsFilesOf } from "./options-of-config.ts";
export type { MemberHost, RunningMember } from "./running-member.ts";
export { stopAfterArchiving, UnarchivedWrites } from "./running-member.ts";
export { memoryLimitOf } from "./runtime/memory-limit.ts";
export { ListenerProblem, startMember } from "./system-platform.ts";
