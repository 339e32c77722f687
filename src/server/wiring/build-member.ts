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
import type { OpenedFiles } from "./member-state.ts";
import { PartList } from "./part-list.ts";

export type MemberParts = ReturnType<typeof buildMember>;

export function buildMember(options: MemberOptions, files: OpenedFiles, events: MemberEvents) {
  const list = new PartList();
  const later = {} as LaterParts;
  const core = buildCore(options, files, events, later, list);
  const upkeep = buildUpkeep(options, core, list);
  const built = { ...core, ...upkeep, ...buildServices(options, core, upkeep, list) };
  Object.assign(later, { disks: built.disks } satisfies Partial<LaterParts>);
  const parts = { ...built, ...buildRestores(options, built, list) };
  return { ...parts, list, edge: edgeOf(options, parts) };
}
