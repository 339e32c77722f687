/** Describes what fills a member's store, from its account of space. */
import { byteSizeText } from "../../base/byte-size.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { reporting } from "./member-check.ts";
import type { MemberReport } from "./member-report.ts";

const NAMED_PREFIXES = 3;

/** Returns the command that discards all history up to now. */
export function compactionCommand(facts: ClusterFacts): string {
  const latest = Math.max(0, ...reporting(facts).map(({ report }) => report.revision ?? 0));
  return `cairn ctl compaction ${latest || "REVISION"}`;
}

/** Returns the advice that follows a deletion, which raises the revision. */
export function compactAfterwards(facts: ClusterFacts): string {
  return `compact up to the latest revision (currently: ${compactionCommand(facts)})`;
}

/** Lists the parts that are not empty, the largest first. */
export function sizesText(parts: readonly (readonly [label: string, bytes: number])[]): string {
  return parts
    .filter(([, bytes]) => bytes > 0)
    .sort(([, a], [, b]) => b - a)
    .map(([label, bytes]) => `${byteSizeText(bytes)} ${label}`)
    .join(", ");
}

/** Returns a sentence with a leading space, or "" for a member that does not report its account. */
export function contentsText({ space }: MemberReport): string {
  if (space === undefined) return "";
  const sizes = sizesText([
    ["of live keys", space.liveBytes],
    ["of history", space.historyBytes],
    ["of leases", space.leaseBytes],
    ["unattributed", space.otherBytes],
  ]);
  return ` The database holds an estimated ${sizes}.`;
}

/** Returns a sentence with a leading space, or "" if no prefixes are known. */
export function prefixesText({ space }: ClusterFacts): string {
  if (space === undefined || space.prefixes.length === 0) return "";
  const { prefixes, unattributedBytes } = space;
  const largest = prefixes.slice(0, NAMED_PREFIXES).map(({ name, bytes, keys }) => {
    const where = name === "" ? "keys without a prefix" : name;
    return `${where} ${byteSizeText(bytes)}${keys === 0 ? " of deleted keys" : ""}`;
  });
  const rest = unattributedBytes ? `; ${byteSizeText(unattributedBytes)} unattributed` : "";
  return ` Largest prefixes, estimated from a sample: ${largest.join(", ")}${rest}.`;
}

/** Returns how to free space if leases or other state take more of it than the keys do, and otherwise null. */
export function stateRemedy({ space, reclaimableBytes = 0 }: MemberReport): string | null {
  if (space === undefined) return null;
  const { liveBytes, historyBytes, leaseBytes, otherBytes } = space;
  if (leaseBytes + otherBytes <= liveBytes + historyBytes - reclaimableBytes) return null;
  return leaseBytes >= otherBytes
    ? "Leases take most of the space. Each key with a TTL has its own, so delete such keys (cairn ctl del " +
        "--prefix PREFIX), revoke unused leases (cairn ctl lease list, then cairn ctl lease revoke ID)"
    : "Users, roles, idempotency records or partly filled pages take most of the space. The records " +
        "expire within minutes, so wait or delete unused users and roles";
}
