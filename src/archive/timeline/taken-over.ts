import { MissingKey } from "../format/archive-problem.ts";
import type { Takeover } from "../format/log-object.ts";

/** Another instance took this cluster over, so this one must acknowledge nothing more. */
export class TakenOver extends Error {
  override name = "TakenOver";
  /** Whether the member may restart on the same disk, and is brought up to date then. */
  readonly mayRestart: boolean;
  /** Whether an operator made the timeline of other members the current one. */
  readonly isPromotion: boolean;

  /** `evidence` is null if the other instance left no takeover object, and MissingKey if an object cannot be read. */
  constructor(evidence: Takeover | MissingKey | null, mayRestart?: boolean) {
    super(describeTakeover(evidence));
    const takeover = evidence instanceof MissingKey ? null : evidence;
    this.mayRestart = mayRestart ?? isRollback(takeover);
    this.isPromotion = takeover?.isPromotion === true;
  }
}

function isRollback(takeover: Takeover | null): boolean {
  return takeover !== null && takeover.successor !== "" && !takeover.isPromotion;
}

function describeTakeover(takeover: Takeover | MissingKey | null): string {
  if (takeover instanceof MissingKey) {
    return `either this member lacks a key, or another instance took over this cluster: ${takeover.message}`;
  }
  if (takeover === null) return "the archive shows that another instance took over this cluster";
  const { host, successor, wallMs } = takeover;
  const time = new Date(wallMs).toISOString();
  return successor === ""
    ? `the archive shows that ${host} took over this cluster at ${time}`
    : `${host} made ${successor} the current timeline of the archive at ${time}`;
}
