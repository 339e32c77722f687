/**
 * Builds one member from its parts. Nothing runs yet when this returns; `member.ts` starts and stops
 * the member.
 */

import { buildCore } from "./build-core.ts";
import { buildRestores } from "./build-restores.ts";
import { buildServices } from "./build-services.ts";
import { buildUpkeep } from "./build-upkeep.ts";
import type { LaterParts, MemberEvents } from "./core-links.ts";
import { edgeOf } from "./member-edge.ts";
import type { MemberOptions } from "./member-options.ts";
import { PartList } from "./part-list.ts";

export type MemberParts = ReturnType<typeof buildMember>;

export function buildMember(options: MemberOptions, events: MemberEvents) {
  const list = new PartList();
  const later = {} as LaterParts;
  const core = buildCore(options, events, later, list);
  const upkeep = buildUpkeep(options, core, list);
  const built = { ...core, ...upkeep, ...buildServices(options, core, upkeep, list) };
  const { reads, loop, proposer, secondMarks, deadlines, disks } = built;
  Object.assign(later, {
    reads,
    loop,
    proposer,
    secondMarks,
    deadlines,
    disks,
  } satisfies LaterParts);
  const parts = { ...built, ...buildRestores(options, built, list) };
  return { ...parts, list, edge: edgeOf(options, parts) };
}
