import type { Member } from "../../../src/server/index.ts";

/** Crashes a member that finds a mismatch of the entry chains, because no simulated fault justifies one. */
export function forbidDivergence(member: Member): void {
  member.parts.divergence.records.add = (peer, index) => {
    throw new Error(`the entry chain differs from that of ${peer.toString(16)} at index ${index}`);
  };
}
