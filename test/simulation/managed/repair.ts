/** Connects the real repair of a corrupt database with a simulated process, which has no locks and no listeners. */
// A member loads this module on demand, which would take real time in the middle of a simulation.
import "../../../src/member/data/archive-copy.ts";
import { NO_REPAIRS, SelfRepair } from "../../../src/member/data/self-repair.ts";
import type { MemberOptions } from "../../../src/server/index.ts";
import type { Site } from "./site.ts";

const NO_LOCKS = { hold() {}, release() {}, abandonReplaced() {} };

/** `identify` tells the transport who it is, for a member that cannot be opened. */
export function createRepair(
  site: Site,
  options: MemberOptions,
  identify: (memberId: bigint, clusterId: bigint) => void,
): SelfRepair {
  const config = {
    "force-new-cluster": options.forceNewCluster,
    "initial-cluster": options.initialCluster,
  };
  const { bucket } = site;
  const archive = bucket && { open: async () => bucket.filesOf(options.clock) };
  const repair = new SelfRepair(
    { config, options, archive, host: {}, peers: { identify } },
    NO_LOCKS,
    NO_REPAIRS,
  );
  repair.listMembers = async () => {
    const member = [...site.serving(), ...site.instances()].find((each) => each.member)?.member;
    return member
      ? { clusterId: member.clusterId, members: member.state.membership.members() }
      : undefined;
  };
  return repair;
}
