import type { Management } from "../../api/answers/index.ts";
import { hexId, parseInitialCluster } from "../../state/cluster/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";
import { joinSecrets } from "../self-managed/join-secrets.ts";
import { isSecureUrl } from "../settings/urls.ts";

/** Returns null for a member without --self-managed. */
export function managementOf({
  member,
  config,
}: Pick<EdgeParts, "member" | "config">): Management | null {
  if (member.manager === null) return null;
  const founders = parseInitialCluster(config["initial-cluster"]);
  const voters = member.state.membership.members().filter(({ isLearner }) => !isLearner);
  const needsCertificate =
    (config["peer-client-cert-auth"] || Boolean(config["peer-trusted-ca-file"])) &&
    config["listen-peer-urls"].every(isSecureUrl);
  return {
    admitsAnyPeer: !needsCertificate && joinSecrets(config)?.isOptional !== false,
    size: member.state.membership.settings.clusterSize(),
    founders: voters.filter(({ name }) => founders.has(name)).length,
    activity: member.manager.activity(),
    emptyMembers: member.manager.emptyMembers().map(hexId),
    applicants: member.manager.applicantActivities(),
    otherCluster: member.manager.otherCluster(),
    yieldsTo: member.manager.yieldsTo,
    archiveConflict: member.manager.archiveConflict,
  };
}
