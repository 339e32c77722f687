/** Door of the answers that both the HTTP API and the console know. */

export { type AccessOverview, accessOverview, type ShownPermission } from "./access-overview.ts";
export { type ArchiveOverview, archiveOverview } from "./archive-overview.ts";
export { type ClusterOverview, clusterOverview } from "./cluster-overview.ts";
export { type Diagnostics, diagnostics } from "./diagnostics.ts";
export {
  type DecodedValue,
  decodedValue,
  entry,
  type History,
  history,
  type JsonBytes,
  type TreePage,
  textOrBytes,
  treePage,
  VALUE_FORMS,
} from "./keys.ts";
export { KEYS_LISTED, type LeaseOverview, LOCKS_MAX, leaseOverview } from "./lease-overview.ts";
export {
  type ArchiveConflict,
  type Management,
  type MemberStatus,
  management,
  memberStatus,
  type PeerProblem,
  peerProblem,
  type WitnessState,
  witnessState,
} from "./member-status.ts";
