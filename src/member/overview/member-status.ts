/** Describes this member without contacting others, so that it also works during an outage. */
import type { MemberStatus } from "../../api/answers/index.ts";
import { ALARM_NAMES } from "../../api/index.ts";
import { IS_AOT } from "../../base/version.ts";
import type { TopCaller } from "../../http/index.ts";
import { hexId, type Member } from "../../state/cluster/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";
import { peerProblemsOf } from "../network/peer-problems.ts";
import { managementOf } from "./management-of.ts";
import { witnessOf } from "./witness-of.ts";

/** Returns whether this member knows a leader to which it cannot send requests. */
export function isCutOff({ member, transport }: Pick<EdgeParts, "member" | "transport">): boolean {
  const leader = member.state.node.leader();
  if (leader === 0n || leader === member.memberId) return false;
  return Number.isNaN(transport.activeSinceMs(leader));
}

export function readMemberStatus(
  { member, config, transport }: EdgeParts,
  { context, isTrusted }: TopCaller,
): MemberStatus {
  const { access, api, state, memberId } = member;
  const members = state.membership.members();
  const voters = members.filter(({ isLearner }) => !isLearner);
  const isConnected = ({ id }: Member): boolean =>
    id === memberId || !Number.isNaN(transport.activeSinceMs(id));
  const caller = access.isOn() ? access.userName(context) : "";
  // A client certificate may have a name that is no user's.
  const user = state.auth.user(caller)?.name ?? null;
  // Like MemberList, the addresses of members require a login, which outdated access rules cannot verify.
  const { isReady, isOutdated, awaitsRestore } = member.condition();
  // A member that is still joining has not received those rules yet.
  const lacksRules =
    isOutdated || (!isReady && !state.membership.member(memberId)?.clientUrls.length);
  const isAnonymous = lacksRules || (access.isOn() && caller === "");
  const isRoot = !lacksRules && (!access.isOn() || access.refuse(context, "root") === null);
  const listed = isAnonymous ? [] : members;
  const alarms = state.alarms.list().map(({ type }) => ALARM_NAMES.get(type) ?? String(type));
  return {
    clusterId: hexId(member.clusterId),
    memberId: hexId(memberId),
    name: config.name,
    build: IS_AOT ? "aot" : undefined,
    hasLeader: api.health.hasLeader(),
    isCutOff: isCutOff({ member, transport }),
    isCatchingUp: isOutdated || undefined,
    isLearner: member.followsEtcd || api.health.isLearner(),
    voters: voters.length,
    connectedVoters: voters.filter(isConnected).length,
    alarms: [...new Set(alarms)],
    isMemoryFull: api.health.isMemoryFull(),
    isDiskFull: isAnonymous ? undefined : api.health.fullDisk() !== null,
    isDiskStalled: api.health.stalledDiskMs() > 0,
    awaitsRestore: isAnonymous ? undefined : awaitsRestore,
    management: managementOf({ member, config }) ?? undefined,
    witness: witnessOf(member, isRoot) ?? undefined,
    user,
    isRoot,
    archive: (isRoot && config.archive) || undefined,
    isConsoleWritable: config.console === "write",
    isLoadHidden: !(access.isOn() || isTrusted || config["enable-pprof"]) || undefined,
    peerProblems: isAnonymous ? [] : peerProblemsOf({ member, config, transport }),
    endpoint: listed.find(({ id }) => id === memberId)?.clientUrls[0],
    otherMembers: listed
      .filter(({ id, clientUrls }) => id !== memberId && clientUrls.length > 0)
      .map(({ name, clientUrls }) => ({ name, endpoint: clientUrls[0]! })),
  };
}
