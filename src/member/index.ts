export { membersOfCairn } from "./cairn-peers.ts";
export { CUT_OVER, FOLLOWS_ETCD, hasMark, setMark } from "./follow-mark.ts";
export { FENCE_ALARMS } from "./lift-fence.ts";
export { tlsFilesOf } from "./options-of-config.ts";
export type { FindPeers, PeerSide } from "./peer-side.ts";
export type { MemberHost, RunningMember } from "./running-member.ts";
export { UnarchivedWrites } from "./running-member.ts";
export { ListenerProblem, startMember, startWithPeers } from "./start-member.ts";
