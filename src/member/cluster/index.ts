/** Door for commands that look at the members of a cluster without starting one. */
export { hasLog, initialPeerProblem, newClusterProblem } from "./initial-cluster.ts";
export { retryingLookup } from "./resolved-url.ts";
