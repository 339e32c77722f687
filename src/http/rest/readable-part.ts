/** The part of a range that its reader may see: trees and searches show that much instead of refusing. */
import { errPermissionDenied } from "../../api/index.ts";
import type { Steps } from "../../base/budget.ts";
import { compareBytes, isOpenEnd } from "../../base/bytes.ts";
import type { Call } from "./operation.ts";

/** Keys from `key` on, up to the one before `range_end`; the range end 0x00 stands for no end. */
export interface Span {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

export interface ReadablePart {
  /** In the order of their keys. */
  readonly spans: readonly Span[];
  readonly isWhole: boolean;
  /** The asked revision, or the newest. */
  readonly revision: number;
  /** Number of keys in it. */
  readonly count: number;
}

const OPEN = new Uint8Array([0]);

type PartCall = Call<{
  readonly revision?: number | undefined;
  readonly stale?: string | undefined;
}>;

/** Throws errPermissionDenied for a user who may read nothing there. */
export async function readablePart(call: PartCall, asked: Span): Promise<ReadablePart> {
  try {
    return { ...(await counted(call, [asked])), isWhole: true };
  } catch (error) {
    if (error !== errPermissionDenied) throw error;
    const spans = call.member
      .readableWithin(call.caller, asked.key, asked.range_end)
      .map(({ start, end }) => ({ key: start, range_end: end ?? OPEN }));
    if (spans.length === 0) throw error;
    return { ...(await counted(call, spans)), isWhole: false };
  }
}

/** Keys at an old revision are counted by looking at each, so that is done once, beside other requests. */
export async function preparePast(
  { query, client, signal, run, member }: PartCall,
  { key, range_end }: Span,
): Promise<void> {
  const { revision = 0 } = query;
  if (revision === 0) return;
  // The newest keys are counted at once: it shows whether the user may know.
  await client.kv.range({ key, range_end, count_only: true, serializable: true }, { signal });
  await run(stepsOf(member.prepareCounts(key, range_end, revision)));
}

function* stepsOf(step: () => boolean): Steps<void> {
  while (step()) yield;
}

async function counted(call: PartCall, spans: readonly Span[]) {
  const { query, client, signal } = call;
  let { revision = 0 } = query;
  let serializable = query.stale !== undefined;
  let count = 0;
  for (const span of spans) {
    await preparePast(call, span);
    const request = { ...span, revision, serializable, count_only: true };
    const answer = await client.kv.range(request, { signal });
    revision ||= answer.header!.revision;
    serializable = true;
    count += answer.count;
  }
  return { spans, revision, count };
}

/** Returns whether a key lies in one of the spans, which are in order and do not overlap. */
export function isInSpans(name: Uint8Array, spans: readonly Span[]): boolean {
  let low = 0;
  let high = spans.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(spans[middle]!.key, name) <= 0) low = middle + 1;
    else high = middle;
  }
  const end = spans[low - 1]?.range_end;
  return end !== undefined && (isOpenEnd(end) || compareBytes(name, end) < 0);
}
