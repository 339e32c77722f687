/**
 * The hook that runs before the manifests are applied. It needs no running cluster, unless the cluster shrinks or
 * pauses without volumes.
 */
import { posix } from "node:path";
import { addAdministrator } from "./authentication.ts";
import type { Pod } from "./kubernetes.ts";
import { forbidBootstrap, requireArchived } from "./last-copy.ts";
import { flagOf } from "./member-pods.ts";
import { checkPeerTrust } from "./peer-trust.ts";
import { CLUSTER_LABEL, type Hook, rejection } from "./release.ts";
import { createSecrets } from "./secrets.ts";

export async function prepare(hook: Hook): Promise<void> {
  const { release, kubernetes } = hook;
  const pods = await kubernetes.pods(release.name);
  const members = pods.filter(isMember);
  await checkClaims(hook);
  if (release.hasVolumes) await checkDataDirectory(hook, members);
  await checkPeerTrust(hook, members);
  if (release.paused && !release.hasVolumes) await requireArchived(hook, members);
  await forbidBootstrap(hook, members);
  // Members must leave the cluster before their pods stop, or the others could lose their quorum.
  if (pods.slice(release.size).some(isMember)) {
    await hook.ctl("cluster", "resize", String(release.size), "--wait-for-removal");
  }
  const hasOldMembers = members.some((pod) => flagOf(pod, "join-secret-file") === undefined);
  await createSecrets(hook, hasOldMembers);
  await convertOldRelease(hook, members);
}

/** The pods of Bitnami's chart have the same names, but not these labels. */
function isMember(pod: Pod | null): pod is Pod {
  if (pod === null || pod.metadata.deletionTimestamp !== undefined) return false;
  return pod.metadata.labels?.["app.kubernetes.io/name"] === "cairn";
}

/** The templates also make this check and the next one, but neither in a rollback nor under Argo CD. */
async function checkClaims({ release, kubernetes }: Hook): Promise<void> {
  const spec = { volumeClaimTemplates: release.claims };
  if (await kubernetes.allowsPatch("statefulsets", release.name, { spec })) return;
  throw rejection(
    `Kubernetes does not allow changing the values in persistence while the StatefulSet ${release.name} exists. ` +
      `For persistence.size, see "Growing the quota and the volumes" in the chart's README`,
  );
}

async function checkDataDirectory({ release, kubernetes }: Hook, members: Pod[]): Promise<void> {
  // A paused cluster has no pods, and one whose volumes are being grown has no StatefulSet.
  const installed =
    members[0] ?? (await kubernetes.get("statefulsets", release.name))?.spec.template;
  const directory = installed && flagOf(installed, "data-dir");
  if (directory === undefined || posix.resolve(directory) === release.dataDirectory) return;
  throw rejection(
    "the data directory cannot be changed, because the members would start without their data: " +
      `set --data-dir=${directory} in extraArgs`,
  );
}

/** Makes the changes to a release of chart 0.3.0 that applying the new manifests cannot make. */
async function convertOldRelease(hook: Hook, members: Pod[]): Promise<void> {
  const { release, kubernetes } = hook;
  const old = members.filter(({ metadata }) => metadata.labels?.[CLUSTER_LABEL] === undefined);
  // Clients are about to get a certificate with this name. If the cluster is down, the other hook adds the user.
  if (old.length > 0) await addAdministrator(hook).catch((error: Error) => hook.log(error.message));
  // The services of a subchart are about to select this label.
  const labels = { [CLUSTER_LABEL]: release.name };
  for (const { metadata } of old) {
    await kubernetes.patch("pods", metadata.name, { metadata: { labels } });
  }
  // Kubernetes has filled in this field, server-side apply cannot remove it, and OnDelete does not allow it.
  const statefulSet = await kubernetes.get("statefulsets", release.name);
  if (statefulSet?.spec.updateStrategy.rollingUpdate === undefined) return;
  const spec = { updateStrategy: { rollingUpdate: null } };
  await kubernetes.patch("statefulsets", release.name, { spec });
}
