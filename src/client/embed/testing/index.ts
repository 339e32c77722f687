/** The npm package `cairn-kv/testing`. */
export type { ConnectOptions, Kv } from "../../public/index.ts";
export { MemberError } from "../member-error.ts";
export { type Cluster, type ClusterSettings, startCluster } from "./start-cluster.ts";
