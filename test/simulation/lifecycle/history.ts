/** The model of the data: which keys every member must have, given what clients have seen and the archive has stored. */
import {
  decodeKeyValue,
  decodeRangeRequest,
  encoded,
  encodeRangeRequest,
} from "../../../src/api/index.ts";
import { latin1Text, utf8 } from "../../../src/base/bytes.ts";
import type { Member } from "../../../src/server/index.ts";
import type { Stage } from "../archive/stage.ts";
import type { Instance } from "../managed/instance.ts";
import { Ledger } from "../managed/ledger.ts";
import { ImageCopies } from "./image-copies.ts";
import type { Source } from "./live-restore.ts";
import { Watches } from "./watches.ts";

/** Every write has its own key, which can be recognized in a log object without the archive's code. */
const KEY = /key-\d+;/g;
const ALL_KEYS = { key: utf8("key-"), range_end: utf8("key.") };

/** A live restore that the next check has to account for. */
export interface Attempt {
  readonly source: Pick<Source, "keys" | "uncertainKeys">;
  id: string;
  /** Which state the members must have, according to the responses that the operator got. */
  outcome: "old" | "restored" | "either";
  isArchived?: boolean;
}

/** A state that a client has read. */
export interface Point {
  readonly revision: number;
  readonly wallMs: number;
  readonly keys: ReadonlySet<string>;
}

export class History extends Ledger {
  readonly watches: Watches;
  /** Keys that every member must have, with the revisions at which clients have seen them. */
  readonly required = new Map<string, number>();
  attempt: Attempt | null = null;
  /** Whether the last restore has warned that the archive does not have it yet. */
  isRestoreUnarchived = false;
  /** The state that the last restore has replaced. */
  undo: Source | null = null;
  readonly #stage: Stage;
  readonly #images: ImageCopies;
  readonly #archived = new Set<string>();
  /** Keys whose writes were sent, but have not been seen to take effect. */
  readonly #unseen = new Set<string>();
  /** Keys whose writes are in the log, but were rejected because they came from a member that was far behind. */
  readonly #overdue = new Set<string>();
  /** Keys that a restore or an accepted loss has removed. */
  readonly #removed = new Set<string>();
  readonly #keysByRevision = new Map<number, string>();
  #revisionMax = 0;
  /** Writes after this revision may be missing at the next check, unless they were archived. */
  #keptRevision = Number.POSITIVE_INFINITY;
  #writeCount = 0;
  #clusterId: bigint | null = null;

  constructor(stage: Stage, size: number) {
    super(stage, size);
    this.#stage = stage;
    this.#images = new ImageCopies(stage);
    this.watches = new Watches(stage, (key, revision) => this.#observe(key, revision));
  }

  override get hasWrites(): boolean {
    return this.#clusterId !== null;
  }

  override watch(instance: Instance, member: Member): void {
    super.watch(instance, member);
    this.#images.watch(member);
    const { stateMachine, idempotency } = member.state;
    const [apply, isOverdue] = [
      stateMachine.apply.bind(stateMachine),
      idempotency.isOverdue.bind(idempotency),
    ];
    let data: Uint8Array;
    stateMachine.apply = (entry, ...rest) => {
      data = entry.data;
      return apply(entry, ...rest);
    };
    idempotency.isOverdue = (hashes) => {
      if (!isOverdue(hashes)) return false;
      for (const [key] of latin1Text(data).matchAll(KEY)) {
        this.#overdue.add(key);
        this.#archived.delete(key);
      }
      return true;
    };
  }

  isRemoved(key: string): boolean {
    return this.#removed.has(key);
  }

  isArchived(key: string): boolean {
    return this.#archived.has(key);
  }

  noteObject(name: string, bytes: Uint8Array): void {
    if (!name.includes("/log/")) return;
    for (const [key] of latin1Text(bytes).matchAll(KEY)) {
      if (!this.#removed.has(key) && !this.#overdue.has(key)) this.#archived.add(key);
    }
  }

  /** The operator accepts the loss of the writes after a revision that are not archived. */
  acceptLoss(keptRevision: number): void {
    this.#keptRevision = Math.min(this.#keptRevision, keptRevision);
  }

  override async write(instance: Instance): Promise<boolean> {
    return (await this.writeKey(instance)) !== null;
  }

  /** Returns the key if its write was acknowledged. */
  async writeKey(instance: Instance): Promise<string | null> {
    const key = `key-${++this.#writeCount};`;
    this.#unseen.add(key);
    const floor = this.#revisionMax;
    const response = await this.put(instance, key);
    if (response === null) return null;
    const { revision } = response.header;
    const { clusterId } = instance.member!;
    this.#stage.world.note(`${instance.machine.name} put ${key} at revision ${revision}`);
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId) {
      this.#stage.report("two-clusters", `${key} was acknowledged by a second cluster`);
    } else if (revision <= floor) {
      this.#stage.report(
        "revision-reused",
        `${key} has revision ${revision}, but a client had seen ${floor}`,
      );
    }
    this.#observe(key, revision);
    this.watches.checkResponse(instance, revision);
    return key;
  }

  async readPoint(instance: Instance): Promise<Point | null> {
    const read = await this.#read(instance);
    if (read === null) return null;
    const wallMs = Math.round(instance.process.wallMs());
    return { revision: read.revision, wallMs, keys: new Set(read.state.keys()) };
  }

  /** Compares a member's keys with the model. Returns false if the member does not respond. */
  async check(instance: Instance): Promise<boolean> {
    const seen = new Set([...this.required.keys(), ...this.#archived]);
    const read = await this.#read(instance);
    if (read === null) return false;
    const { name } = instance.machine;
    const { state } = read;
    this.#resolveAttempt(instance, state);
    for (const key of seen) {
      if (state.has(key) || this.#removed.has(key)) continue;
      if (this.#archived.has(key))
        this.#stage.report("lost-archived-write", `${name} lacks ${key}`);
      else if (this.required.get(key)! > this.#keptRevision) this.#remove(key);
      else this.#stage.report("lost-write", `${name} lacks ${key}`);
    }
    this.#keptRevision = Number.POSITIVE_INFINITY;
    for (const [key, revision] of state) {
      if (this.#removed.has(key)) this.#stage.report("mixed-state", `${name} still has ${key}`);
      this.#observe(key, revision);
    }
    this.#stage.count("checked: member");
    return true;
  }

  /** Checks that a linearizable read has every write that was seen before it. Unlike `check`, it may run at any time. */
  async checkRead(instance: Instance): Promise<void> {
    const floor = this.#revisionMax;
    const read = await this.#read(instance);
    if (read === null) return;
    if (read.revision < floor)
      this.#stage.report("stale-read", `${instance.name} read ${read.revision} after ${floor}`);
    this.#stage.count("checked: read");
  }

  /** Returns the revision of each key, or null if the member does not respond. */
  async #read(instance: Instance) {
    const request = decodeRangeRequest(encoded(encodeRangeRequest, ALL_KEYS));
    const response = await this.call(instance, ({ kv }, call) => kv.range(request, call));
    if (response === null) return null;
    const records = (response.kvs ?? []).map((record) => decodeKeyValue(record));
    const state = new Map(records.map((each) => [latin1Text(each.key), Number(each.mod_revision)]));
    const { revision } = response.header;
    this.watches.checkResponse(instance, revision);
    return { state, revision };
  }

  /** The first member that is checked shows whether the restore took effect. All others must then agree with it. */
  #resolveAttempt({ member, machine }: Instance, state: ReadonlyMap<string, number>): void {
    const { attempt } = this;
    if (attempt === null) return;
    this.attempt = null;
    const { last } = member!.state.membership.restores;
    const outcome = last?.id === attempt.id ? "restored" : "old";
    this.#stage.count(`restore: ${outcome} state, ${attempt.outcome} expected`);
    const mayBeLost = !attempt.isArchived && Number.isFinite(this.#keptRevision);
    if (attempt.outcome === "restored" && mayBeLost) attempt.outcome = "either";
    if (attempt.outcome !== "either" && attempt.outcome !== outcome) {
      this.#stage.report("wrong-outcome", `${machine.name} has the ${outcome} state`);
    }
    if (outcome === "old") return;
    const { keys, uncertainKeys = [] } = attempt.source;
    const replaced = new Set([...this.required.keys(), ...this.#archived]);
    const moment = { revision: last!.revision - 1 };
    this.undo = { kind: "undo", moment, keys: replaced, uncertainKeys: [...this.#unseen] };
    for (const key of new Set([...this.required.keys(), ...this.#archived, ...state.keys()])) {
      // A write that nobody has seen may have come before the restore.
      const revision = this.required.get(key) ?? state.get(key) ?? 0;
      if (revision <= last!.revision) this.#remove(key);
      else replaced.delete(key);
    }
    for (const key of [...keys, ...uncertainKeys.filter((each) => state.has(each))]) {
      this.#removed.delete(key);
      this.required.set(key, state.get(key) ?? 0);
      if (!state.has(key))
        this.#stage.report("mixed-state", `${machine.name} lacks the restored ${key}`);
      else if (state.get(key)! <= last!.previousRevision)
        this.#stage.report("revision-reused", `the restored ${key} has an old revision`);
    }
  }

  #observe(key: string, revision: number): void {
    const other = this.#keysByRevision.get(revision) ?? key;
    if (other !== key) {
      this.#stage.report("revision-twice", `${key} and ${other} have revision ${revision}`);
    }
    this.#keysByRevision.set(revision, key);
    this.#unseen.delete(key);
    this.#revisionMax = Math.max(this.#revisionMax, revision);
    if (!this.#removed.has(key)) this.required.set(key, revision);
  }

  #remove(key: string): void {
    this.required.delete(key);
    this.#archived.delete(key);
    this.#removed.add(key);
  }
}
