/** Builds the parts with which an operator restores the running cluster. */
import {
  type CallContext,
  EtcdError,
  type RestoreAction,
  type RestoreStatus,
} from "../../api/index.ts";
import { FIXED_SETTINGS } from "../maintenance/member-settings.ts";
import { fieldsText } from "../methods/audit-subjects.ts";
import { RestoreCoordinator } from "../restore/restore-coordinator.ts";
import type { BuiltParts } from "./build-services.ts";
import type { MemberOptions } from "./member-options.ts";
import type { PartList } from "./part-list.ts";

/** Names of the audited actions in the audit log. */
const AUDITED: Partial<Record<RestoreAction["action"], string>> = {
  begin: "RestoreBegin",
  commit: "RestoreCommit",
  abandon: "RestoreAbandon",
};

export type RestoreParts = ReturnType<typeof buildRestores>;

export function buildRestores(options: MemberOptions, built: BuiltParts, parts: PartList) {
  const { disk, clock, logger, random, transport } = options;
  const { state, access, gate, auditLog } = built;
  built.restoreApplier.onRestored = () => built.leaseExpiry.onLeasesReplaced();
  const catchUp = (): Promise<boolean> =>
    new Promise((resolve) => built.reads.wait((error) => resolve(error === null)));
  const restores = new RestoreCoordinator({
    state,
    images: built.restoreImages,
    proposer: built.proposer,
    disk,
    walSegmentBytes: options.walSegmentBytes,
    clock,
    logger,
    random,
    hasArchive: () => built.fence.splitGuard !== null,
    transport,
    pacing: built.pacing,
    peerRequests: built.peerRequests,
    knownCommands: built.knownCommands,
    deadlines: built.deadlines,
    quotaBytes: () => built.limits.quotaBytes,
    rebuild: {
      membership: state.membership,
      reader: options.settings ?? FIXED_SETTINGS,
      proposer: built.proposer,
      awaitsRestore: built.awaitsRestore,
    },
    catchUp,
    flushOwnArchive: async () => (await built.fence.splitGuard?.flushArchive()) ?? false,
  });
  parts.add(restores);

  /** Serves a client's request, which needs the root role. Throws EtcdError. */
  async function restoreAs(context: CallContext, request: RestoreAction): Promise<RestoreStatus> {
    if (access.isOn() && !access.isDecided(context))
      await new Promise<void>((resolve) => access.whenDecided(context, resolve));
    const method = AUDITED[request.action];
    const audit = method === undefined ? undefined : auditLog?.begin(method, context);
    try {
      const denied = access.isOn() ? access.refuseAdmin(context) : null;
      const rejection = denied ?? gate.refuse(context, "Restore");
      if (rejection !== null) throw rejection;
      const status = await restores.request(request);
      const fields: Record<string, string> = { restore: status.id };
      if (request.action === "commit") fields["with-users"] = String(request.withUsers);
      audit?.(fieldsText(fields), null);
      return status;
    } catch (error) {
      if (error instanceof EtcdError) audit?.("", error);
      throw error;
    }
  }

  return { restores, restoreAs };
}
