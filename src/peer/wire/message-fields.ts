/** Turns messages without entries into arrays of fields, and back. See message-codec.ts. */
import { unreachable } from "../../base/assert.ts";
import type { CborValue } from "../../base/cbor.ts";
import type { Configuration, Message } from "../../raft/index.ts";

export type ColdMessage = Exclude<Message, { kind: "append" | "propose" }>;

const TAGS = {
  "pre-vote": 1,
  "pre-vote-response": 2,
  vote: 3,
  "vote-response": 4,
  "append-accepted": 5,
  "append-rejected": 6,
  heartbeat: 7,
  "heartbeat-response": 8,
  snapshot: 9,
  "term-notice": 10,
  "read-index": 11,
  "read-index-response": 12,
  "transfer-leadership": 13,
  "timeout-now": 14,
} as const satisfies Record<ColdMessage["kind"], number>;

const KINDS = new Map<CborValue | undefined, ColdMessage["kind"]>();
for (const [kind, tag] of Object.entries(TAGS)) KINDS.set(tag, kind as ColdMessage["kind"]);

/**
 * The most members that a configuration may have. etcd's clusters have seven at most, so this is
 * only a bound.
 */
const MEMBERS_MAX = 1000;

export function fieldsOf(m: ColdMessage): CborValue[] {
  const tag = TAGS[m.kind];
  switch (m.kind) {
    case "pre-vote":
      return [tag, m.term, m.commit, m.commitTerm, m.lastIndex, m.lastTerm];
    case "vote":
      return [tag, m.term, m.commit, m.commitTerm, m.lastIndex, m.lastTerm, m.transfer];
    case "pre-vote-response":
    case "vote-response":
      return [tag, m.term, m.commit, m.commitTerm, m.granted];
    case "append-accepted":
      return [tag, m.term, m.index];
    case "append-rejected":
      return [tag, m.term, m.index, m.hintIndex, m.hintTerm];
    case "heartbeat":
      return [tag, m.term, m.commit, m.readRound, m.tick];
    case "heartbeat-response":
      return [tag, m.term, m.readRound, m.tick];
    case "snapshot": {
      const { index, term, configuration } = m.snapshot;
      return [tag, m.term, index, term, configuration.voters, configuration.learners];
    }
    case "term-notice":
    case "timeout-now":
      return [tag, m.term];
    case "read-index":
      return [tag, m.term, m.id];
    case "read-index-response":
      return [tag, m.term, m.id, m.index];
    case "transfer-leadership":
      return [tag, m.term, m.target];
    default:
      return unreachable(m);
  }
}

/** Returns null if the fields are not those of a message. */
export function messageOfFields(
  values: readonly CborValue[],
  from: bigint,
  to: bigint,
): ColdMessage | null {
  const kind = KINDS.get(values[0]);
  if (kind === undefined) return null;
  const fields = new Fields(values);
  const message = read(kind, fields, from, to);
  return fields.areTaken() ? message : null;
}

/**
 * Reads one field after the other, so the order of the properties here is the order on the wire.
 */
function read(kind: ColdMessage["kind"], f: Fields, from: bigint, to: bigint): ColdMessage {
  const term = f.number();
  switch (kind) {
    case "pre-vote":
      return {
        kind,
        from,
        to,
        term,
        ...commitMark(f),
        lastIndex: f.number(),
        lastTerm: f.number(),
      };
    case "vote": {
      const mark = { ...commitMark(f), lastIndex: f.number(), lastTerm: f.number() };
      return { kind, from, to, term, ...mark, transfer: f.flag() };
    }
    case "pre-vote-response":
    case "vote-response":
      return { kind, from, to, term, ...commitMark(f), granted: f.flag() };
    case "append-accepted":
      return { kind, from, to, term, index: f.number() };
    case "append-rejected":
      return {
        kind,
        from,
        to,
        term,
        index: f.number(),
        hintIndex: f.number(),
        hintTerm: f.number(),
      };
    case "heartbeat":
      return { kind, from, to, term, commit: f.number(), readRound: f.number(), tick: f.number() };
    case "heartbeat-response":
      return { kind, from, to, term, readRound: f.number(), tick: f.number() };
    case "snapshot": {
      const mark = { index: f.number(), term: f.number() };
      const configuration = f.configuration();
      return { kind, from, to, term, snapshot: { ...mark, configuration } };
    }
    case "term-notice":
    case "timeout-now":
      return { kind, from, to, term };
    case "read-index":
      return { kind, from, to, term, id: f.number() };
    case "read-index-response":
      return { kind, from, to, term, id: f.number(), index: f.number() };
    case "transfer-leadership":
      return { kind, from, to, term, target: f.id() };
    default:
      return unreachable(kind);
  }
}

function commitMark(f: Fields): { commit: number; commitTerm: number } {
  return { commit: f.number(), commitTerm: f.number() };
}

/** Reads fields in order. A wrong field gives a harmless value and makes `areTaken` false. */
class Fields {
  readonly #values: readonly CborValue[];
  /** The next field. The first one is the tag. */
  #at = 1;
  #isGood = true;

  constructor(values: readonly CborValue[]) {
    this.#values = values;
  }

  number(): number {
    const value = this.#values[this.#at++];
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
    this.#isGood = false;
    return 0;
  }

  flag(): boolean {
    const value = this.#values[this.#at++];
    this.#isGood &&= typeof value === "boolean";
    return value === true;
  }

  id(): bigint {
    const value = this.#values[this.#at++];
    if (isId(value)) return value;
    this.#isGood = false;
    return 0n;
  }

  /** Raft relies on this: no member has the id 0, and none is named twice. */
  configuration(): Configuration {
    const voters = this.#ids();
    const learners = this.#ids();
    const all = new Set([...voters, ...learners]);
    this.#isGood &&= all.size === voters.length + learners.length && !all.has(0n);
    return { voters, learners };
  }

  #ids(): bigint[] {
    const value = this.#values[this.#at++];
    if (Array.isArray(value) && value.length <= MEMBERS_MAX && value.every(isId)) return value;
    this.#isGood = false;
    return [];
  }

  /** Returns whether all fields were valid and none is left. */
  areTaken(): boolean {
    return this.#isGood && this.#at === this.#values.length;
  }
}

function isId(value: unknown): value is bigint {
  return typeof value === "bigint" && value >= 0n && value < 1n << 64n;
}
