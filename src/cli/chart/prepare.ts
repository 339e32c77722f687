/**
 * The hook that runs before the manifests are applied. It needs no running cluster, unless the cluster shrinks or
 * pauses without volumes.
 */
import { posix } from "node:path";
import type { Pod, PodTemplate } from "./kubernetes.ts";
import { forbidBootstrap, requireArchived } from "./last-copy.ts";
import { flagOf } from "./member-pods.ts";
import { checkPeerTrust } from "./peer-trust.ts";
import { CLUSTER_LABEL, type Hook, rejection } from "./release.ts";
import { createSecrets } from "./secrets.ts";

const NAME_LABEL = "app.kubernetes.io/name";

export async function prepare(hook: Hook): Promise<void> {
  const { release, kubernetes } = hook;
  const pods = await kubernetes.pods(release.name);
  const members = pods.filter(isMember);
  // A paused cluster has no pods, and one whose volumes are being grown has no StatefulSet.
  const installed =
    members[0] ?? (await kubernetes.get("statefulsets", release.name))?.spec.template;
  if (installed !== undefined) checkInstalled(hook, installed);
  await checkClaims(hook);
  await checkPeerTrust(hook, members);
  if (release.paused && !release.hasVolumes) await requireArchived(hook, members);
  await forbidBootstrap(hook, members);
  // Members must leave the cluster before their pods stop, or the others could lose their quorum.
  if (pods.slice(release.size).some(isMember)) {
    await hook.ctl("cluster", "resize", String(release.size), "--wait-for-removal");
  }
  await createSecrets(hook);
}

/** The pods of Bitnami's chart have the same names, but not these labels. */
function isMember(pod: Pod | null): pod is Pod {
  if (pod === null || pod.metadata.deletionTimestamp !== undefined) return false;
  return pod.metadata.labels?.[NAME_LABEL] === "cairn";
}

/** The templates also check the claims and the data directory, but neither in a rollback nor under Argo CD. */
async function checkClaims({ release, kubernetes }: Hook): Promise<void> {
  const spec = { volumeClaimTemplates: release.claims };
  if (await kubernetes.allowsPatch("statefulsets", release.name, { spec })) return;
  throw rejection(
    `Kubernetes does not allow changing the values in persistence while the StatefulSet ${release.name} exists. ` +
      `For persistence.size, see "Growing the quota and the volumes" in the chart's README`,
  );
}

function checkInstalled({ release }: Hook, installed: PodTemplate): void {
  const { labels } = installed.metadata;
  if (labels?.[NAME_LABEL] === "cairn" && labels[CLUSTER_LABEL] === undefined) {
    throw rejection(
      "this release comes from chart 0.3.0, and Helm would delete its certificates: upgrade it to chart 0.13.0 first",
    );
  }
  const directory = release.hasVolumes ? flagOf(installed, "data-dir") : undefined;
  if (directory === undefined || posix.resolve(directory) === release.dataDirectory) return;
  throw rejection(
    "the data directory cannot be changed, because the members would start without their data: " +
      `set --data-dir=${directory} in extraArgs`,
  );
}
