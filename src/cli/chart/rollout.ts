/**
 * Decides which pod a rollout replaces next. Kubernetes' own rolling update is unsafe for a StatefulSet with parallel
 * pod management, because it deletes a pod even while one with a lower ordinal is down.
 */
import { majorityOf } from "../../base/majority.ts";

export interface PodState {
  /** `empty` means that the member has never started, or says that it has no data. */
  readonly health: "ready" | "unready" | "empty" | "terminating";
  readonly isOutdated: boolean;
  /** Whether the pod is so new that it is expected to become ready soon. */
  readonly isStarting: boolean;
}

export interface Rollout {
  readonly name: string;
  readonly replicas: number;
  readonly hasVolumes: boolean;
  /** The pods by their ordinals, with null for a missing one. */
  readonly pods: readonly (PodState | null)[];
  /** Whether the pods have been in this state for longer than an election takes. */
  readonly isStalled: boolean;
  /** Ordinals of the pods that this rollout has stopped while they were ready. */
  readonly evicted: ReadonlySet<number>;
}

export type RolloutStep =
  | { readonly kind: "done" }
  | { readonly kind: "wait"; readonly reason: string }
  /** A ready pod is evicted, so that the disruption budget also accounts for a concurrent drain of a node. */
  | { readonly kind: "evict" | "delete"; readonly ordinal: number };

export function nextRolloutStep(rollout: Rollout): RolloutStep {
  const { name, replicas, hasVolumes, pods, isStalled, evicted } = rollout;
  const surplus = pods.findLastIndex((pod) => pod !== null);
  if (surplus >= replicas) return { kind: "wait", reason: `${name}-${surplus} to stop` };
  const ordinals = Array.from({ length: replicas }, (_, ordinal) => ordinal);
  const down = ordinals.filter((ordinal) => pods[ordinal]?.health !== "ready");
  const outdated = ordinals.filter(
    (ordinal) => pods[ordinal]?.isOutdated && pods[ordinal].health !== "terminating",
  );
  if (down.length === 0) {
    return outdated.length === 0 ? { kind: "done" } : { kind: "evict", ordinal: outdated[0]! };
  }
  const hasQuorum = replicas - down.length >= majorityOf(replicas);
  // With nothing left to replace, a member that is down for another reason must not fail the upgrade or its rollback.
  const isAwaited = (ordinal: number): boolean =>
    evicted.has(ordinal) || (!isStalled && (pods[ordinal]?.isStarting ?? true));
  if (hasQuorum && !pods.some((pod) => pod?.isOutdated) && !down.some(isAwaited)) {
    return { kind: "done" };
  }
  // The update may be what repairs a pod that is down. A single member with a volume has nobody to wait for.
  const isRedundant = (replicas === 1 && hasVolumes) || hasQuorum;
  const broken = outdated.filter((ordinal) => down.includes(ordinal));
  const ordinal = broken.findLast(
    (each) => pods[each]!.health === "empty" || isRedundant || (hasVolumes && isStalled),
  );
  if (ordinal !== undefined) return { kind: "delete", ordinal };
  const namesOf = (all: number[]): string => all.map((each) => `${name}-${each}`).join(", ");
  const advice =
    broken.length === 0 || hasVolumes
      ? ""
      : `; ${namesOf(broken)} may have the only copy of the data, so recover the quorum or delete the pods yourself`;
  return { kind: "wait", reason: `${namesOf(down)} to become ready${advice}` };
}
