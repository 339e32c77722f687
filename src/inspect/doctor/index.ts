export {
  CLUSTER_CHECKS,
  cutOffFinding,
  isSpaceScarce,
  lostQuorumFinding,
  noLeaderFinding,
} from "./cluster-checks.ts";
export type {
  ArchiveReport,
  ClusterFacts,
  EndpointView,
  MemberFacts,
  MemberReport,
  PrefixUse,
} from "./cluster-facts.ts";
export { expiryDate, expiryName } from "./expiry-name.ts";
export {
  type Check,
  type Finding,
  findingsOf,
  type NamedFinding,
  needsAction,
  withWarnings,
} from "./finding.ts";
export { type Buckets, latenciesOf } from "./latencies.ts";
export { clientCertificateFinding } from "./security-checks.ts";
export { clusterSummary } from "./summary.ts";
export { certificateRemedy, silenceRemedy } from "./unreachable.ts";
