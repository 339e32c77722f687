/** Turns the facts about a member into its condition. */

import { EtcdError, errNoLeader, GrpcCode } from "../../api/index.ts";
import { AWAITING_RESTORE } from "../../base/error-texts.ts";
import type { RestrictedState, Restriction } from "./restrictions.ts";

/** Why a member has opened its client ports although it is not ready. */
export type EarlyStage = "no-quorum" | "catching-up" | "repair";
export type Stage = "starting" | EarlyStage | "ready";

export interface Facts {
  stage: Stage;
  /** Whether a peer is sending the database that will replace a corrupt one. */
  isReceivingDatabase: boolean;
  readonly awaitsRestore: boolean;
  readonly hasPeers: boolean;
  readonly fence: {
    readonly rejection: EtcdError | null;
    readonly writeRejection: EtcdError | null;
  };
  readonly corruption: { readonly rejection: EtcdError | null; readonly servesReads: boolean };
  readonly divergence: { readonly rejection: EtcdError | null };
  readonly fitness: { readonly cause: string | null; readonly endsStreams: boolean };
}

export interface Condition {
  /** Whether the start is complete. A later restriction does not change this. */
  readonly isReady: boolean;
  /** False if peers can serve instead, because etcd's client uses every member that accepts its connection. */
  readonly acceptsGrpc: boolean;
  /** Whether it is starting, and knows neither the current keys nor the current access rules. */
  readonly isOutdated: boolean;
  /** Whether it trails the quorum so far that it ends the streams which require a leader. */
  readonly endsStreams: boolean;
  /** Whether it also rejects the requests that need a leader. */
  readonly isStalled: boolean;
  /** Whether it trails the quorum, during its start or later. */
  readonly isLagging: boolean;
  readonly awaitsRestore: boolean;
  /** The first one that rejects a request determines the error. */
  readonly restrictions: readonly Restriction[];
}

const errAwaitingRestore = new EtcdError(
  GrpcCode.FailedPrecondition,
  `etcdserver: ${AWAITING_RESTORE}, and serves no keys until \`cairn ctl restore\` has run; ` +
    "if `restore --create` was interrupted, repeat it",
);

/** Every request reads the condition, so the usual one is not allocated. */
const SERVING: Condition = {
  isReady: true,
  acceptsGrpc: true,
  isOutdated: false,
  endsStreams: false,
  isStalled: false,
  isLagging: false,
  awaitsRestore: false,
  restrictions: [],
};

export function conditionOf(facts: Readonly<Facts>): Condition {
  const { stage, awaitsRestore, fence, corruption, divergence } = facts;
  const { cause, endsStreams } = facts.fitness;
  const isReady = stage === "ready";
  const isOutdated = stage === "catching-up" || stage === "repair";
  const isStalled = cause !== null;
  const defersToPeers = stage === "catching-up" || (stage === "repair" && facts.hasPeers);
  const acceptsGrpc = !defersToPeers && !facts.isReceivingDatabase;

  let all = add(SERVING.restrictions, "replaced", fence.rejection);
  all = add(all, corruption.servesReads ? "corrupt" : "unreadable", corruption.rejection);
  all = add(all, "diverged", divergence.rejection);
  if (awaitsRestore) all = add(all, "awaiting-restore", errAwaitingRestore);
  if (stage === "no-quorum") all = add(all, "no-quorum", errNoLeader);
  if (isOutdated) all = add(all, "outdated", errNoLeader);
  all = add(all, "yielding", fence.writeRejection);
  if (isStalled) all = add(all, "stalled", errNoLeader);

  if (all.length === 0 && isReady && acceptsGrpc && !endsStreams) return SERVING;
  return {
    isReady,
    acceptsGrpc,
    isOutdated,
    endsStreams,
    isStalled,
    isLagging: isOutdated || endsStreams,
    awaitsRestore,
    restrictions: all,
  };
}

function add(
  restrictions: readonly Restriction[],
  state: RestrictedState,
  error: EtcdError | null,
): readonly Restriction[] {
  return error === null ? restrictions : [...restrictions, { state, error }];
}
