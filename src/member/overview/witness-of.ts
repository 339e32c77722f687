import type { WitnessState } from "../../api/answers/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";

/** Returns null for a member without --witness. The message may name the store, so only root may see it. */
export function witnessOf(member: EdgeParts["member"], isRoot: boolean): WitnessState | null {
  if (member.witness === null) return null;
  const { state, holder, message } = member.witness.view();
  const names = new Map(
    member.state.membership.members().map(({ id, name }) => [`member ${hexId(id)}`, name]),
  );
  return {
    state,
    holder: holder === 0n ? undefined : hexId(holder),
    holderName: names.get(`member ${hexId(holder)}`) || undefined,
    message: isRoot ? message.replace(/member \w+/g, (text) => names.get(text) || text) : undefined,
  };
}
