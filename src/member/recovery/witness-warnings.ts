import { hexId } from "../../base/hex-id.ts";
import type { Member } from "../../server/index.ts";

/** Returns the lines of a recovery's plan that say whether the other of two voters has writes of its own. */
export function witnessWarnings({ edge, state, memberId }: Member): string[] {
  const view = edge.witness?.view();
  if (view === undefined) return [];
  if (view.holder !== 0n && view.holder !== memberId) {
    const name = state.membership.member(view.holder)?.name || hexId(view.holder);
    return [
      `Warning: ${name} holds the witness, because it has continued alone. This recovery loses the ` +
        `writes that only ${name} has. If it still has its data, start it instead.`,
    ];
  }
  if (view.state !== "failed" && view.state !== "waiting") return [];
  return [
    `Warning: the witness does not let this member continue (${view.message}). The other voter ` +
      "may have continued alone, and this recovery would then lose its writes.",
  ];
}
