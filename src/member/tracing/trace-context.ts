/**
 * Reads the headers of W3C's Trace Context. `traceparent` names the trace to which a call belongs, and
 * whether it is sampled. `tracestate` has the entries of tracing vendors.
 */

export interface TraceParent {
  readonly traceId: Uint8Array;
  readonly spanId: Uint8Array;
  readonly isSampled: boolean;
}

/** Versions after 00 may add fields behind the flags; ff is none. */
const PATTERN =
  /^(?!ff)([0-9a-f]{2})-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(-.*)?$/;
const SAMPLED = 1;

/** Returns null for an invalid header. The call then begins a new trace. */
export function parseTraceparent(text: string): TraceParent | null {
  const parts = PATTERN.exec(text);
  if (parts === null) return null;
  const [, version, traceId, spanId, flags, rest] = parts;
  if (version === "00" && rest !== undefined) return null;
  return {
    traceId: Buffer.from(traceId!, "hex"),
    spanId: Buffer.from(spanId!, "hex"),
    isSampled: (Number.parseInt(flags!, 16) & SAMPLED) !== 0,
  };
}

const STATE_KEY = /^(?:[a-z][a-z\d_*/-]{0,255}|[a-z\d][a-z\d_*/-]{0,240}@[a-z][a-z\d_*/-]{0,13})$/;
/** Printable ASCII without commas and equal signs. */
const STATE_ENTRY = /^([^=]+)=[ -+\--<>-~]{1,256}$/;
const STATE_ENTRIES_MAX = 32;
/** Twice the length that the standard asks programs to pass on. Every span of a call repeats the state. */
const STATE_CHARACTERS_MAX = 1024;

/** Returns "" for an invalid header. A long one loses whole entries from its end, which are the oldest. */
export function parseTracestate(text: string): string {
  const entries = text
    .split(",")
    .map((entry) => entry.trim())
    .filter((entry) => entry !== "");
  if (entries.length > STATE_ENTRIES_MAX) return "";
  const keys = entries.map((entry) => STATE_ENTRY.exec(entry)?.[1] ?? "");
  if (!keys.every((key) => STATE_KEY.test(key)) || new Set(keys).size < keys.length) return "";
  while (entries.join().length > STATE_CHARACTERS_MAX) entries.pop();
  return entries.join();
}
