/**
 * Derives from an archive's records which timeline served the clients at each time, and which one a revision belongs
 * to. Where the records do not prove the answer, the result says so. This file does no I/O.
 */
import { clusterOf } from "../format/names.ts";
import { TIME_PRECISION_MS } from "../timeline/clock-steps.ts";
import { type Catalog, type Tenure, type TimelineFacts, tenuresOf } from "./catalog.ts";
import { markedFromMs, unmarkedTimelines } from "./unmarked.ts";

export interface Period {
  /**
   * - `served`: the timelines, which are one lineage, served the clients.
   * - `ambiguous`: they were current, but count only if clients continued to write to them, because the cluster that
   *   replaced them may have been running already.
   * - `unmarked`: release 0.2.0 wrote the timelines, and did not record which one was current.
   * - `removed`, `unknown`: the archive has no state for this period.
   */
  readonly kind: "served" | "unmarked" | "removed" | "unknown" | "ambiguous";
  readonly timelines: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
  /** Why the period is ambiguous, removed or unknown; null otherwise. */
  readonly reason: string | null;
}

type Verdict = Omit<Period, "fromMs" | "untilMs">;

/** A tenure with the times at which its cluster ran, which may lie outside it. */
interface Run extends Tenure {
  /** The timeline that this tenure made current for the first time; undefined if there is none. */
  readonly debut: string | undefined;
  /** When the cluster of `debut` started; Infinity if there is none, or the time is unknown. */
  readonly startMs: number;
  /** Whether the cluster may have started before `startMs`, on a timeline that has been removed. */
  readonly isStartUnknown: boolean;
  /** Time of the last write in this tenure; Infinity if it is unknown. */
  readonly endMs: number;
}

/** Returns periods that cover all times without overlapping, the latest first. */
function periodsOf(catalog: Catalog): Period[] {
  const tenures = tenuresOf(catalog);
  const runs = tenures.map((_, at) => runOf(catalog, tenures, at));
  const unmarked = unmarkedTimelines(catalog, tenures).map(({ timeline }) => timeline);
  const markedMs =
    runs.length === 0 || unmarked.length > 0 ? markedFromMs(catalog, tenures) : -Infinity;
  const changes = runs.flatMap(({ fromMs, startMs, endMs }) => {
    return [fromMs, startMs, endMs, endMs + TIME_PRECISION_MS];
  });
  const boundaries = [...new Set([-Infinity, markedMs, ...changes])].filter((ms) => ms < Infinity);
  const periods: Period[] = [];
  let untilMs = Infinity;
  for (const fromMs of boundaries.sort((one, other) => other - one)) {
    const verdict: Verdict =
      fromMs < markedMs && (runs.at(-2)?.fromMs ?? Infinity) > fromMs
        ? { kind: "unmarked", timelines: unmarked, reason: null }
        : verdictAt(catalog, runs, fromMs);
    const later = periods.at(-1);
    const isSame = later?.reason === verdict.reason && later.timelines === verdict.timelines;
    if (isSame) periods[periods.length - 1] = { ...later, fromMs };
    else periods.push({ ...verdict, fromMs, untilMs });
    untilMs = fromMs;
  }
  return periods;
}

export function periodAt(catalog: Catalog, wallMs: number): Period {
  return periodsOf(catalog).find(({ fromMs }) => fromMs <= wallMs)!;
}

function runOf({ timelines, removedEnds }: Catalog, tenures: readonly Tenure[], at: number): Run {
  const tenure = tenures[at]!;
  const isIn = (others: readonly Tenure[], name: string): boolean =>
    others.some(({ lineage }) => lineage.includes(name));
  const fresh = tenure.lineage.filter((name) => !isIn(tenures.slice(at + 1), name));
  const debut = fresh.findLast((name) => timelines.has(name)) ?? fresh[0];
  const [head = ""] = tenure.lineage;
  const lastMs = timelines.get(head)?.moments?.newest.wallMs ?? removedEnds.get(head) ?? Infinity;
  // The end of a timeline that became current again says nothing about this tenure.
  const endMs = isIn(tenures.slice(0, at), head) ? Infinity : lastMs;
  const isStartUnknown = fresh.some((name) => !timelines.get(name)?.begunMs);
  const startMs = timelines.get(debut ?? "")?.begunMs || Infinity;
  return { ...tenure, debut, startMs, isStartUnknown, endMs };
}

function verdictAt({ timelines }: Catalog, runs: readonly Run[], wallMs: number): Verdict {
  const at = runs.findIndex(({ fromMs }) => fromMs <= wallMs);
  const [run, next] = [runs[at]!, runs[at - 1]];
  const verdict = (kind: Verdict["kind"], reason: string | null, { lineage } = run): Verdict => {
    return { kind, timelines: lineage, reason };
  };
  if (run.lineage.length === 0) return verdict("unknown", run.loss);
  const isRollback = ({ debut = "" }: Run): boolean => timelines.get(debut)?.origin === "rollback";
  // A restored cluster serves before it is promoted, whereas a rollback has no member yet.
  const started = runs.slice(0, at).filter((each) => each.startMs <= wallMs && !isRollback(each));
  // A successor that seems to have started before this cluster had a wrong clock.
  const earliestMs = Math.max(run.fromMs, run.startMs < Infinity ? run.startMs : -Infinity);
  const isHandedOver =
    started.length > 0 && started[0] === next && next!.startMs >= earliestMs && run.endMs <= wallMs;
  if (isHandedOver && next!.loss === null) return verdict("served", null, next);
  if (run.loss !== null) return verdict("removed", run.loss);
  if (next === undefined) return verdict("served", null);
  const ambiguous = (others: readonly Run[]): Verdict => {
    const names = others.map(({ lineage }) => lineage[0]).join(" or ");
    return verdict(
      "ambiguous",
      `timeline ${run.lineage[0]} was current, but clients may already have switched to timeline ${names}`,
    );
  };
  if (started.length > 0) return ambiguous(started);
  const [ending, starting] = [timelines.get(run.lineage[0]!), timelines.get(next.debut ?? "")];
  if (
    wallMs >= run.endMs + TIME_PRECISION_MS &&
    !isRollback(next) &&
    continuesLog(starting, ending)
  ) {
    return verdict(
      "unknown",
      `the archive has a gap between timelines ${run.lineage[0]} and ${next.debut}`,
    );
  }
  const isOutOfOrder = next.fromMs > (runs[at - 2]?.fromMs ?? Infinity);
  const mayBeReplaced =
    next.isStartUnknown ||
    isOutOfOrder ||
    next.lineage.includes(run.lineage[0]!) ||
    next.startMs <= wallMs;
  return mayBeReplaced ? ambiguous([next]) : verdict("served", null);
}

/**
 * Returns whether a cluster ran unarchived between two timelines. The log of a restored cluster starts over, so a
 * higher index means that the old log was continued.
 */
export function continuesLog(later?: TimelineFacts, earlier?: TimelineFacts): boolean {
  if (!later?.moments || !earlier?.moments) return false;
  const isSameCluster = clusterOf(later.timeline) === clusterOf(earlier.timeline);
  return isSameCluster && later.moments.oldest.index > earlier.moments.newest.index;
}

/** Returns the periods since the archive's earliest restorable time, the latest first. */
export function restorablePeriods(catalog: Catalog): Period[] {
  const starts = [...catalog.timelines.values()].map(
    ({ moments }) => moments?.oldest.wallMs ?? Infinity,
  );
  return periodsOf(catalog).filter(({ untilMs }) => untilMs > Math.min(...starts));
}
