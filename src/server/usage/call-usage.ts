/**
 * Finds the clients, prefixes and lists that cause the most calls, bytes, keys and time. It samples
 * about a hundred calls a second, and each one counts for those that were skipped before it. So it
 * costs next to nothing and is always on. Its memory is bounded (base/heavy-hitters.ts).
 */
import {
  type CallUse,
  type CallUseReport,
  EncodedMessage,
  type MethodHandler,
  type MethodName,
  type MethodRow,
  ObservedCall,
  type PutRequest,
  type RangeRequest,
  type TxnRequest,
  type UnaryCall,
} from "../../api/index.ts";
import { copyPart, equalBytes, prefixRangeEnd, utf8Text } from "../../base/bytes.ts";
import { HeavyHitters } from "../../base/heavy-hitters.ts";
import { groupLength } from "../../base/key-prefix.ts";
import type { Clock } from "../../io/index.ts";
import type { Access } from "../access/access.ts";
import { hostOf } from "../access/shared-places.ts";

export interface CallUsageParts {
  readonly access: Access;
  readonly clock: Clock;
}

/** Subject of a call, read before the call is served, because its bytes are gone afterwards. */
interface Subject {
  readonly prefix: string;
  readonly list: string;
  readonly bytes: number;
}

type Totals = Omit<CallUse, "name">;

/** Average time between two sampled calls. When calls are rarer, each is sampled. */
const LOOK_EVERY_MS = 10;
/**
 * Highest average number of calls from one sample to the next, so that it adapts quickly when calls
 * become rarer.
 */
const GAP_MEAN_MAX = 128;
/**
 * The golden ratio. Its multiples modulo 1 are spread evenly, so the samples follow no rhythm that
 * a client may have.
 */
const GOLDEN = 0.6180339887498949;
const NAMES_MAX = 200;
const LISTED_MAX = 30;
const NAME_BYTES_MAX = 128;
/** Length of a window. A report covers one to two of them. */
const WINDOW_MS = 30_000;

class Window {
  readonly startMs: number;
  readonly clients = new HeavyHitters(NAMES_MAX, newTotals);
  readonly prefixes = new HeavyHitters(NAMES_MAX, newTotals);
  readonly lists = new HeavyHitters(NAMES_MAX, newTotals);

  constructor(startMs: number) {
    this.startMs = startMs;
  }
}

export class CallUsage {
  readonly #parts: CallUsageParts;
  #window: Window;
  #last: Window;
  #gap = 1;
  #gapMean = 1;
  #looks = 0;
  #lookedMs = 0;
  #left = 1;

  constructor(parts: CallUsageParts) {
    this.#parts = parts;
    this.#window = new Window(parts.clock.monotonicMs());
    this.#last = this.#window;
  }

  /** Wraps a method so that its calls are sampled, if SUBJECTS has it. */
  count({ name }: MethodRow, handler: MethodHandler): MethodHandler {
    const subjectOf = SUBJECTS[name];
    if (subjectOf === undefined) return handler;
    return (request, call) => {
      if (--this.#left > 0) handler(request, call);
      else handler(request, this.#measured(call, subjectOf(request)) as never);
    };
  }

  report(): CallUseReport {
    const windows = this.#windows();
    return {
      seconds: (this.#parts.clock.monotonicMs() - windows[0]!.startMs) / 1000,
      clients: joined(windows.map(({ clients }) => clients)),
      prefixes: joined(windows.map(({ prefixes }) => prefixes)),
      lists: joined(windows.map(({ lists }) => lists)),
    };
  }

  #measured(call: UnaryCall<never>, subject: Subject): UnaryCall<never> {
    const { clock } = this.#parts;
    const stoodFor = this.#gap;
    const startMs = clock.monotonicMs();
    const callsPerMs = stoodFor / Math.max(0.001, startMs - this.#lookedMs);
    this.#lookedMs = startMs;
    const gapMax = Math.min(GAP_MEAN_MAX, 2 * this.#gapMean);
    this.#gapMean = Math.min(gapMax, (this.#gapMean + callsPerMs * LOOK_EVERY_MS) / 2);
    this.#gap = Math.max(1, Math.round(((++this.#looks * GOLDEN) % 1) * 2 * this.#gapMean));
    this.#left = this.#gap;
    return new ObservedCall(call, (response, error) =>
      this.#note(call, subject, startMs, error === null ? response : null, stoodFor),
    );
  }

  #note(
    { context }: UnaryCall<never>,
    subject: Subject,
    startMs: number,
    response: unknown,
    stoodFor: number,
  ): void {
    const seconds = (this.#parts.clock.monotonicMs() - startMs) / 1000;
    const bytes = subject.bytes + answerBytes(response);
    const keys = answerKeys(response);
    const [, window] = this.#windows();
    const add = (hitters: HeavyHitters<Totals>, name: string): void => {
      // A caller that is heavy in calls, bytes or time must stay in the list, so one call, one
      // kilobyte and one millisecond weigh equally.
      const totals = hitters.add(name, stoodFor * (1 + bytes / 1024 + seconds * 1000));
      totals.calls += stoodFor;
      totals.keys += stoodFor * keys;
      totals.bytes += stoodFor * bytes;
      totals.seconds += stoodFor * seconds;
      totals.slowestSeconds = Math.max(totals.slowestSeconds, seconds);
    };
    const user = this.#parts.access.userName(context);
    const host = hostOf(context.peerAddress);
    add(window.clients, user === "" ? host : `${user}@${host}`);
    add(window.prefixes, subject.prefix);
    if (subject.list !== "") add(window.lists, subject.list);
  }

  /** Returns the previous and the current window. */
  #windows(): [Window, Window] {
    const nowMs = this.#parts.clock.monotonicMs();
    const ageMs = nowMs - this.#window.startMs;
    if (ageMs >= WINDOW_MS) {
      const next = new Window(nowMs);
      this.#last = ageMs >= 2 * WINDOW_MS ? next : this.#window;
      this.#window = next;
    }
    return [this.#last, this.#window];
  }
}

/** Sampled methods. */
const SUBJECTS: { readonly [Name in MethodName]?: (request: never) => Subject } = {
  Range: rangeSubject,
  Put: ({ key, value }: PutRequest) => keySubject(key, key.length + value.length),
  DeleteRange: ({ key }: RangeRequest) => keySubject(key, key.length),
  Txn: txnSubject,
};

function newTotals(): Totals {
  return { calls: 0, keys: 0, bytes: 0, seconds: 0, slowestSeconds: 0 };
}

/** Merges the windows, which may be the same one, and returns the heaviest names. */
function joined(windows: readonly HeavyHitters<Totals>[]): CallUse[] {
  const sums = new Map<string, { weight: number; use: CallUse }>();
  for (const hitters of new Set(windows)) {
    for (const { name, weight, totals } of hitters.list()) {
      const sum = sums.get(name) ?? { weight: 0, use: { name, ...newTotals() } };
      sums.set(name, sum);
      sum.weight += weight;
      sum.use.calls += totals.calls;
      sum.use.keys += totals.keys;
      sum.use.bytes += totals.bytes;
      sum.use.seconds += totals.seconds;
      sum.use.slowestSeconds = Math.max(sum.use.slowestSeconds, totals.slowestSeconds);
    }
  }
  const heaviest = [...sums.values()].sort((a, b) => b.weight - a.weight);
  return heaviest.slice(0, LISTED_MAX).map(({ use }) => use);
}

function keySubject(key: Uint8Array, bytes: number): Subject {
  return { prefix: utf8Text(copyPart(key, 0, groupLength(key))), list: "", bytes };
}

function rangeSubject(request: RangeRequest): Subject {
  const { key, range_end } = request;
  const subject = keySubject(key, key.length + range_end.length);
  if (range_end.length === 0 || isStepThroughTree(request)) return subject;
  return { ...subject, list: rangeText(key, range_end) };
}

/**
 * Recognizes the reads with which the console and `get --tree` skip from one prefix to the next. Each has
 * another range, so they would crowd out the lists of applications. They still count for their client and prefix.
 */
function isStepThroughTree({ keys_only, serializable, revision, limit }: RangeRequest): boolean {
  return keys_only && serializable && revision > 0 && limit > 0;
}

/** Formats a range for people, such as "a/*" for a prefix. */
export function rangeText(key: Uint8Array, rangeEnd: Uint8Array): string {
  const text = (bytes: Uint8Array) => utf8Text(bytes.subarray(0, NAME_BYTES_MAX));
  if (rangeEnd.length === 0) return text(key);
  if (key.length <= 1 && (key[0] ?? 0) === 0 && rangeEnd.length === 1 && rangeEnd[0] === 0)
    return "*";
  if (equalBytes(prefixRangeEnd(key), rangeEnd)) return `${text(key)}*`;
  return `${text(key)} to ${rangeEnd.length === 1 && rangeEnd[0] === 0 ? "the end" : text(rangeEnd)}`;
}

/** Returns the subject of a transaction, which counts for the prefix of its first key. */
function txnSubject(request: TxnRequest): Subject {
  const { compare, success, failure } = request;
  const { request_put, request_range, request_delete_range } = success[0] ?? failure[0] ?? {};
  const first = request_put ?? request_range ?? request_delete_range ?? compare[0];
  let bytes = 0;
  for (const { request_put: put } of success) bytes += put?.value.length ?? 0;
  return keySubject(first?.key ?? new Uint8Array(0), bytes);
}

interface ListedAnswer {
  readonly kvs?: readonly unknown[];
  readonly deleted?: number;
}

function answerKeys(response: unknown): number {
  if (response === null) return 0;
  if (response instanceof EncodedMessage) return response.keyCount;
  const { kvs, deleted } = response as ListedAnswer;
  return kvs?.length ?? deleted ?? 1;
}

function answerBytes(response: unknown): number {
  if (response === null) return 0;
  if (response instanceof EncodedMessage) return response.byteCount;
  let bytes = 0;
  for (const record of (response as ListedAnswer).kvs ?? []) {
    if (record instanceof Uint8Array) bytes += record.length;
  }
  return bytes;
}
