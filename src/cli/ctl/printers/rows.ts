/** Columns and named fields of the answers about members and endpoints. */
import type { Member } from "../../../api/index.ts";
import { byteSizeText, type Column, type Field, goQuoteText } from "../../output/index.ts";
import type { EndpointHash, EndpointHealth, EndpointStatus } from "./printer.ts";

export const MEMBER_COLUMNS: readonly Column<Member>[] = [
  { heading: "ID", cell: ({ ID }) => ID.toString(16) },
  { heading: "STATUS", cell: ({ name }) => (name === "" ? "unstarted" : "started") },
  { heading: "NAME", cell: ({ name }) => name },
  { heading: "PEER ADDRS", cell: ({ peerURLs }) => peerURLs.join(",") },
  { heading: "CLIENT ADDRS", cell: ({ clientURLs }) => clientURLs.join(",") },
  { heading: "IS LEARNER", cell: ({ isLearner }) => String(isLearner) },
];

export const HEALTH_COLUMNS: readonly Column<EndpointHealth>[] = [
  { heading: "ENDPOINT", cell: ({ endpoint }) => endpoint },
  { heading: "HEALTH", cell: ({ health }) => String(health) },
  { heading: "TOOK", cell: ({ took }) => took },
  { heading: "ERROR", cell: ({ error }) => error },
];

/** The order must stay, because scripts select columns by their number. */
export const STATUS_COLUMNS: readonly Column<EndpointStatus>[] = [
  { heading: "ENDPOINT", cell: ({ endpoint }) => endpoint },
  { heading: "ID", cell: ({ status }) => (status.header?.member_id ?? 0n).toString(16) },
  { heading: "VERSION", cell: ({ status }) => status.version },
  { heading: "STORAGE VERSION", cell: ({ status }) => status.storageVersion, only: "3.7" },
  { heading: "DB SIZE", cell: ({ status }) => byteSizeText(status.dbSize) },
  { heading: "IN USE", cell: ({ status }) => byteSizeText(status.dbSizeInUse), only: "3.7" },
  { heading: "PERCENTAGE NOT IN USE", cell: percentageNotInUse, only: "3.7" },
  { heading: "QUOTA", cell: ({ status }) => byteSizeText(status.dbSizeQuota), only: "3.7" },
  {
    heading: "IS LEADER",
    cell: ({ status }) => String(status.leader === status.header?.member_id),
  },
  { heading: "IS LEARNER", cell: ({ status }) => String(status.isLearner) },
  { heading: "RAFT TERM", cell: ({ status }) => String(status.raftTerm) },
  { heading: "RAFT INDEX", cell: ({ status }) => String(status.raftIndex) },
  { heading: "RAFT APPLIED INDEX", cell: ({ status }) => String(status.raftAppliedIndex) },
  { heading: "ERRORS", cell: ({ status }) => status.errors.join(", ") },
  {
    heading: "DOWNGRADE TARGET VERSION",
    cell: ({ status }) => status.downgradeInfo?.targetVersion ?? "",
    only: "3.7",
  },
  {
    heading: "DOWNGRADE ENABLED",
    cell: ({ status }) => String(status.downgradeInfo?.enabled ?? false),
    only: "3.7",
  },
];

/** Fields after the header. */
export const STATUS_FIELDS: readonly Field<EndpointStatus>[] = [
  { name: "Version", value: ({ status }) => goQuoteText(status.version) },
  {
    name: "StorageVersion",
    value: ({ status }) => goQuoteText(status.storageVersion),
    only: "3.7",
  },
  { name: "DBSize", value: ({ status }) => status.dbSize },
  { name: "DBSizeInUse", value: ({ status }) => status.dbSizeInUse, only: "3.7" },
  { name: "DBSizeQuota", value: ({ status }) => status.dbSizeQuota, only: "3.7" },
  { name: "Leader", value: ({ status }) => status.leader },
  { name: "IsLearner", value: ({ status }) => status.isLearner },
  { name: "RaftIndex", value: ({ status }) => status.raftIndex },
  { name: "RaftAppliedIndex", value: ({ status }) => status.raftAppliedIndex },
  { name: "Errors", value: ({ status }) => `[${status.errors.join(" ")}]` },
  { name: "Endpoint", value: ({ endpoint }) => goQuoteText(endpoint) },
  {
    name: "DowngradeTargetVersion",
    value: ({ status }) => goQuoteText(status.downgradeInfo?.targetVersion ?? ""),
    only: "3.7",
  },
  {
    name: "DowngradeEnabled",
    value: ({ status }) => status.downgradeInfo?.enabled ?? false,
    only: "3.7",
  },
];

export const HASH_COLUMNS: readonly Column<EndpointHash>[] = [
  { heading: "ENDPOINT", cell: ({ endpoint }) => endpoint },
  { heading: "HASH", cell: ({ hash }) => String(hash.hash) },
  { heading: "HASH REVISION", cell: ({ hash }) => String(hash.hash_revision), only: "3.7" },
];

/** Fields after the header. */
export const HASH_FIELDS: readonly Field<EndpointHash>[] = [
  { name: "Endpoint", value: ({ endpoint }) => goQuoteText(endpoint) },
  { name: "Hash", value: ({ hash }) => hash.hash },
  { name: "HashRevision", value: ({ hash }) => hash.hash_revision, only: "3.7" },
];

/** Percentage of free space, rounded up like in etcd. */
function percentageNotInUse({ status: { dbSize, dbSizeInUse } }: EndpointStatus): string {
  if (dbSize === 0) return "0%";
  return `${100 - Math.floor((dbSizeInUse * 100) / dbSize)}%`;
}
