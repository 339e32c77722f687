/** Describes what fills a member's store, from its account of space. */
import { byteSizeText } from "../../base/byte-size.ts";
import type { ClusterFacts, MemberReport } from "./cluster-facts.ts";

/** Returns a sentence with a leading space, or "" for a member that does not report its account. */
export function contentsText({ space }: MemberReport): string {
  if (space === undefined) return "";
  const parts = [
    ["live keys", space.liveBytes],
    ["history", space.historyBytes],
    ["leases", space.leaseBytes],
    ["other state", space.otherBytes],
  ] as const;
  const sizes = parts
    .filter(([, bytes]) => bytes > 0)
    .sort(([, a], [, b]) => b - a)
    .map(([name, bytes]) => `${byteSizeText(bytes)} of ${name}`);
  return ` The database holds ${sizes.join(", ")}.`;
}

/** Returns a sentence with a leading space, or "" if no prefixes are known. */
export function prefixesText({ space }: ClusterFacts): string {
  const largest = space.slice(0, 3).map(({ name, bytes, keys }) => {
    const where = name === "" ? "keys without a prefix" : name;
    return `${where} ${byteSizeText(bytes)}${keys === 0 ? " of deleted keys" : ""}`;
  });
  return largest.length === 0 ? "" : ` Largest prefixes: ${largest.join(", ")}.`;
}

/** Returns how to free space if leases or other state take more of it than the keys do, and otherwise null. */
export function stateRemedy({ space, reclaimableBytes }: MemberReport): string | null {
  if (space === undefined) return null;
  const { liveBytes, historyBytes, leaseBytes, otherBytes } = space;
  if (leaseBytes + otherBytes <= liveBytes + historyBytes - reclaimableBytes) return null;
  return leaseBytes >= otherBytes
    ? "Leases take most of the space, so revoke unused ones (cairn ctl lease list, then cairn ctl lease revoke ID)"
    : "Users, roles or idempotency records take most of the space. The records expire within minutes, " +
        "so wait or delete unused users and roles";
}
