/** Guards the steps that stop all members of a cluster without volumes, after which only the archive has the data. */
import { pause } from "../../io/index.ts";
import { MetricsPage } from "../ctl/doctor/metrics-page.ts";
import type { Pod } from "./kubernetes.ts";
import { isEmpty, isReady } from "./member-pods.ts";
import { type Hook, rejection } from "./release.ts";

/** This is also longer than it takes a write to appear in the leader's metric of the lag. */
const POLL_MS = 2000;
const ATTEMPTS = 15;
const FAULTS = [
  "cairn_archive_apart",
  "cairn_archive_objects_missing",
  "cairn_archive_timeline_not_current",
];

/**
 * Tells all future members that the cluster exists. Whichever setting leads them to an empty archive, they then wait
 * instead of bootstrapping. The ConfigMap is in no manifest, so it outlasts upgrades and rollbacks, even forced ones.
 * Kubernetes deletes it together with the release's own ConfigMap.
 */
export async function forbidBootstrap(
  { release, kubernetes }: Hook,
  pods: readonly Pod[],
): Promise<void> {
  if (release.hasVolumes) return;
  const members = await kubernetes.get("configmaps", `${release.name}-members`);
  // If somebody has deleted the ConfigMap, the upgrade must continue so that it creates a new one.
  if (members === null) return;
  // Chart 0.4.0 kept the variable in the release's ConfigMap, and its cluster may be paused.
  if (!pods.some(isReady) && members.data?.ETCD_FORBID_BOOTSTRAP === undefined) return;
  const { name, uid } = members.metadata;
  await kubernetes.applyConfigMap(`${release.name}-forbid-bootstrap`, {
    metadata: {
      name: `${release.name}-forbid-bootstrap`,
      ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name, uid }],
    },
    data: { ETCD_FORBID_BOOTSTRAP: "true" },
  });
}

/** Rejects if a member with the release's settings has found the archive empty, so that a rollback can follow soon. */
export async function requireArchiveFound(hook: Hook, pod: Pod): Promise<void> {
  if (!(await hook.page(pod, "/readyz")).includes("--forbid-bootstrap")) return;
  throw rejection(
    `${pod.metadata.name} has found an empty archive, although the cluster already exists. ` +
      "Roll back, or correct the archive's settings. If you correct only a secret, delete the pods too. " +
      "To start with an empty cluster, uninstall the release first.",
  );
}

/** Resolves once the archive has every write that these members acknowledged before the call, and rejects otherwise. */
export async function requireArchived(hook: Hook, pods: readonly Pod[]): Promise<void> {
  const { clock } = hook;
  if ((await Promise.all(pods.map((pod) => isEmpty(hook, pod)))).every(Boolean)) return;
  let since: { leader: string; ms: number } | undefined;
  let problem = "";
  for (let attempt = 0; attempt < ATTEMPTS; attempt++, await pause(clock, POLL_MS)) {
    const nowMs = clock.monotonicMs();
    const texts = await Promise.all(pods.map((pod) => hook.page(pod, "/metrics")));
    const pages = texts.map((text) => new MetricsPage(text));
    const at = pages.findIndex((page) => page.value("etcd_server_is_leader") === 1);
    if (at < 0) {
      problem = "no member responds as the leader on port 2381";
      since = undefined;
      continue;
    }
    const leader = pods[at]!.metadata.name;
    // The lag of a new leader does not include the time before its election.
    if (since?.leader !== leader) since = { leader, ms: nowMs + POLL_MS };
    const fault = FAULTS.find((name) => pages[at]!.value(name) === 1);
    const lag = pages[at]!.value("cairn_archive_lag_seconds") ?? Infinity;
    // Clients may still be writing, so the lag need not be zero. The oldest missing write only has to be a later one.
    if (fault === undefined && lag * 1000 <= nowMs - since.ms) return;
    problem = `${leader} reports ${fault ?? `an archive lag of ${Math.ceil(lag)} s`}`;
  }
  throw rejection(
    "cannot stop the members, because they have no volumes and the archive may lack some of their writes: " +
      `${problem}. ` +
      "Repair the archive and upgrade again. To accept the loss, delete all of their pods yourself first.",
  );
}
