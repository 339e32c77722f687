/** Reads the flags and the HTTP pages of the members' pods. */
import { waitingOfText } from "../../inspect/doctor/index.ts";
import type { Pod } from "./kubernetes.ts";
import type { Hook } from "./release.ts";

export function flagOf({ spec }: Pick<Pod, "spec">, name: string): string | undefined {
  const prefix = `--${name}=`;
  const words = spec.containers.flatMap(({ command }) => command ?? []);
  return words.findLast((word) => word.startsWith(prefix))?.slice(prefix.length);
}

export function isReady({ status }: Pod): boolean {
  return (
    status.conditions?.some((each) => each.type === "Ready" && each.status === "True") ?? false
  );
}

export function hasRevision({ metadata }: Pod, revision: string | undefined): boolean {
  return metadata.labels?.["controller-revision-hash"] === revision;
}

/** Returns the reason why the scheduler has found no node for a pod, or undefined if it has reported none. */
export function schedulingError({ metadata, status }: Pod): string | undefined {
  const condition = status.conditions?.find(({ type }) => type === "PodScheduled");
  if (condition?.status !== "False") return undefined;
  return `${metadata.name} has no node (see "Placement" in the chart's README): ${condition.message}`;
}

/** Whether the member has never started, or says that it has no data. */
export async function isEmpty(hook: Hook, pod: Pod): Promise<boolean> {
  return (
    pod.status.phase === "Pending" ||
    waitingOfText(await hook.page(pod, "/readyz"))?.cause === "no-data"
  );
}
