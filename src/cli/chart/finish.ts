/** The hook that runs after the manifests are applied, and ends when the cluster matches them. */
import { pause } from "../../io/index.ts";
import { enableAuthentication } from "./authentication.ts";
import type { Pod } from "./kubernetes.ts";
import { forbidBootstrap, requireArchived, requireArchiveFound } from "./last-copy.ts";
import { hasRevision, isEmpty, isReady, schedulingError } from "./member-pods.ts";
import { type Hook, rejection } from "./release.ts";
import { nextRolloutStep, type PodState } from "./rollout.ts";
import { recordPassword, stalePods, updateCertificates } from "./secrets.ts";

const POLL_MS = 1000;
const STALL_MS = 30_000;
/** Maximum time without any change. It is longer than the startup probe allows a member. */
const GIVE_UP_MS = 60 * 60_000;

export async function finish(hook: Hook): Promise<void> {
  const { size, paused } = hook.release;
  await updateCertificates(hook);
  await recordPassword(hook);
  const pods = await rollOut(hook);
  await forbidBootstrap(hook, pods);
  if (paused) return;
  await hook.ctl("cluster", "resize", String(size), "--wait");
  await enableAuthentication(hook);
}

/** Replaces the outdated pods, and returns the pods once none is left to replace or to wait for. */
async function rollOut(hook: Hook): Promise<Pod[]> {
  const { release, kubernetes, clock } = hook;
  const { name, size, hasVolumes } = release;
  const replicas = release.paused ? 0 : size;
  const stale = await stalePods(hook);
  const evicted = new Set<number>();
  let hasSetSize = release.paused;
  let last = { state: "", sinceMs: clock.monotonicMs() };
  let activity = "";
  const report = (text: string): void => {
    if (text !== activity) hook.log(text);
    activity = text;
  };
  for (; clock.monotonicMs() < last.sinceMs + GIVE_UP_MS; await pause(clock, POLL_MS)) {
    const revision = await wantedRevision(hook, replicas);
    if (revision === undefined) {
      report(`waiting for the StatefulSet ${name} to be updated to ${replicas} replicas`);
      continue;
    }
    const found = await kubernetes.pods(name);
    const stateOf = async (pod: Pod): Promise<PodState> => {
      const { creationTimestamp, uid } = pod.metadata;
      const isOutdated = !hasRevision(pod, revision) || stale.includes(uid);
      const health = await healthOf(hook, pod, isOutdated);
      const isNew = clock.wallMs() < Date.parse(creationTimestamp) + STALL_MS;
      return { health, isOutdated, isStarting: isNew && schedulingError(pod) === undefined };
    };
    const pods = await Promise.all(found.map((pod) => pod && stateOf(pod)));
    const state = JSON.stringify(pods, ["health", "isOutdated"]);
    if (state !== last.state) last = { state, sinceMs: clock.monotonicMs() };
    const isStalled = clock.monotonicMs() >= last.sinceMs + STALL_MS;
    const step = nextRolloutStep({ name, replicas, hasVolumes, pods, isStalled, evicted });
    const existing = found.filter((pod) => pod !== null);
    if (step.kind === "done") {
      for (const pod of existing.filter((each) => !isReady(each))) {
        hook.log(`Warning: ${schedulingError(pod) ?? `${pod.metadata.name} is not ready`}`);
      }
      return existing;
    }
    if (step.kind !== "wait") {
      if (replicas === 1 && !hasVolumes) await requireArchived(hook, [found[0]!]);
      const isAccepted = await kubernetes[step.kind](found[step.ordinal]!);
      if (isAccepted && step.kind === "evict") evicted.add(step.ordinal);
      const pod = `${name}-${step.ordinal}`;
      report(isAccepted ? `replacing ${pod}` : `waiting for Kubernetes to allow stopping ${pod}`);
      continue;
    }
    const errors = existing.flatMap((pod) => schedulingError(pod) ?? []);
    report([`waiting for ${step.reason}`, ...errors].join("; "));
    // Additional pods become ready only once the cluster has room for them.
    if (!hasSetSize && pods.some((pod) => pod?.health === "ready")) {
      hasSetSize = await hook.ctl("cluster", "resize", String(size)).then(
        () => true,
        () => false,
      );
    }
  }
  // Another attempt would not know which pods this one has evicted, and could report success without them.
  throw rejection(`timed out ${activity}`);
}

/** Returns the revision that new pods get, or undefined until the controller has seen this release's manifest. */
async function wantedRevision(hook: Hook, replicas: number): Promise<string | undefined> {
  const statefulSet = await hook.kubernetes.get("statefulsets", hook.release.name);
  if (statefulSet === null) return undefined;
  const { metadata, spec, status } = statefulSet;
  const isCurrent = status.observedGeneration === metadata.generation && spec.replicas === replicas;
  return isCurrent ? status.updateRevision : undefined;
}

async function healthOf(hook: Hook, pod: Pod, isOutdated: boolean): Promise<PodState["health"]> {
  if (pod.metadata.deletionTimestamp !== undefined) return "terminating";
  if (isReady(pod)) return "ready";
  if (isOutdated) return (await isEmpty(hook, pod)) ? "empty" : "unready";
  if (!hook.release.hasVolumes) await requireArchiveFound(hook, pod);
  return "unready";
}
