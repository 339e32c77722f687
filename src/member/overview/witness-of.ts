import type { WitnessState } from "../../api/answers/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";

/** Returns null for a member without --witness. The message may name the store, so only root may see it. */
export function witnessOf(member: EdgeParts["member"], isRoot: boolean): WitnessState | null {
  if (member.witness === null) return null;
  const { state, holder, message } = member.witness.view();
  return {
    state,
    holder: holder === 0n ? undefined : hexId(holder),
    message: isRoot ? message : undefined,
  };
}
