/** Connects the real repair of a corrupt database with a simulated process, which has no locks and no listeners. */
import { NO_REPAIRS, SelfRepair } from "../../../src/member/data/self-repair.ts";
import type { MemberOptions } from "../../../src/server/index.ts";

const NO_LOCKS = { hold() {}, release() {}, abandonReplaced() {} };

/** `identify` tells the transport who it is, for a member that cannot be opened. */
export function createRepair(
  options: MemberOptions,
  identify: (memberId: bigint, clusterId: bigint) => void,
): SelfRepair {
  const config = { "force-new-cluster": options.forceNewCluster, "initial-cluster": "" };
  return new SelfRepair({ config, options, peers: { identify } }, NO_LOCKS, NO_REPAIRS);
}
