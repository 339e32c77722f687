/** Records what the clients of production were told, and checks each response against the earlier ones. */
import type { Instance } from "./instance.ts";
import type { Profile } from "./profile.ts";
import type { Stage } from "./stage.ts";

/** Every write has a key of its own, so a state is described by its set of keys. */
export interface Write {
  readonly key: string;
  readonly instance: Instance;
  readonly beginMs: number;
  /** Number of times that the operator had replaced production before. */
  readonly generation: number;
  /** Infinite while it is not acknowledged. */
  ackMs: number;
  /** Time at which a restore first returned it. */
  archivedMs: number;
  /** Time at which the operator gave it up by restoring an earlier state. */
  droppedMs: number;
}

/** What a client knows when it sends a request. */
export interface Sent {
  readonly instance: Instance;
  readonly beginMs: number;
  /** Highest revision that any client had seen. */
  readonly revision: number;
}

interface Lease {
  promisedUntilMs: number;
  endMs: number;
  endedBy?: Instance;
}

const NEVER = Number.POSITIVE_INFINITY;
/** Allowance for rounding. */
const LEASE_SLACK_MS = 5;

export class Ledger {
  readonly writes = new Map<string, Write>();
  latestWrite: Write | null = null;
  /** Time of each instance's first response, in that order. */
  readonly firstResponses = new Map<Instance, number>();
  /** Whether two instances of a single member have run at the same time. */
  hasOverlapped = false;
  readonly #stage: Stage;
  readonly #profile: Profile;
  readonly #byRevision = new Map<number, Write>();
  readonly #leases = new Map<bigint, Lease>();
  /** Instances of a history that the operator has given up. */
  readonly #retired = new Set<Instance>();
  #revision = 0;
  #generation = 0;

  constructor(stage: Stage, profile: Profile) {
    this.#stage = stage;
    this.#profile = profile;
  }

  /** Whether every response must be linearizable. A single member in backup mode may lose writes. */
  get isLinearizable(): boolean {
    return this.#profile.mode !== "backup";
  }

  send(instance: Instance): Sent {
    return { instance, beginMs: this.#stage.nowMs, revision: this.#revision };
  }

  beginWrite({ instance, beginMs }: Sent, key: string): Write {
    const droppedMs = this.#retired.has(instance) ? beginMs : NEVER;
    const write = {
      key,
      instance,
      beginMs,
      generation: this.#generation,
      ackMs: NEVER,
      archivedMs: NEVER,
      droppedMs,
    };
    this.writes.set(key, write);
    return write;
  }

  written(sent: Sent, write: Write, revision: number): void {
    write.ackMs = this.#stage.nowMs;
    this.latestWrite = write;
    const other = this.#byRevision.get(revision);
    this.#byRevision.set(revision, write);
    const what = `${sent.instance.name} gave ${write.key} revision ${revision}`;
    if (this.isLinearizable && other !== undefined) {
      this.#stage.report("revision-twice", `${what}, which ${other.key} has`);
    } else if (this.isLinearizable && revision <= sent.revision) {
      this.#stage.report("revision-twice", `${what} after a client saw ${sent.revision}`);
    }
    this.#responded(sent, "write", revision);
  }

  /** Checks a linearizable read of a write that was acknowledged before. */
  read(sent: Sent, write: Write, isFound: boolean, revision: number): void {
    const { name } = sent.instance;
    const isMissing = !isFound && write.droppedMs === NEVER;
    if (this.isLinearizable && (isMissing || revision < sent.revision)) {
      const what = isMissing ? `did not find ${write.key}` : `read at revision ${revision}`;
      this.#stage.report("stale-read", `${name} ${what} after a client saw ${sent.revision}`);
    }
    this.#responded(sent, "read", revision);
  }

  /** Checks a linearizable read of all keys. */
  scanned(sent: Sent, keys: ReadonlySet<string>, revision: number): void {
    const { instance, beginMs } = sent;
    // In backup mode, a member with data may start without its archive.
    const knowsArchive =
      instance.options.disk === null || this.#stage.isCalm(instance.startMs, instance.readyMs);
    const isRequired = (write: Write): boolean =>
      this.isLinearizable
        ? write.ackMs < beginMs
        : knowsArchive && write.archivedMs <= instance.startMs;
    this.checkState(
      instance.name,
      keys,
      isRequired,
      keys.size > 0 ? "lost-write" : "empty-cluster",
    );
    this.#responded(sent, "read", revision);
  }

  /** Checks that a state of production has the required writes, and none of a copy. */
  checkState(
    where: string,
    keys: ReadonlySet<string>,
    isRequired: (write: Write) => boolean,
    rule: string,
  ): void {
    const foreign = [...keys].find((key) => !this.writes.has(key));
    if (foreign !== undefined) {
      this.#stage.report("copy-is-production", `${where} has ${foreign}`);
      return;
    }
    const lost = [...this.writes.values()].filter(
      (write) => write.droppedMs === NEVER && !keys.has(write.key) && isRequired(write),
    );
    if (lost.length > 0) this.#stage.report(rule, `${where} lacks ${textOf(lost)}`);
  }

  /**
   * The operator replaces production with a state that has these keys. The instances that run now
   * may serve the old state until they find out.
   */
  restored(keys: ReadonlySet<string>, running: readonly Instance[]): void {
    const { nowMs } = this.#stage;
    for (const write of this.writes.values()) {
      if (!keys.has(write.key)) write.droppedMs = Math.min(write.droppedMs, nowMs);
    }
    for (const instance of running) this.#retired.add(instance);
    this.#leases.clear();
    this.#generation++;
  }

  /** Counts the writes of a copy as production's, acknowledged at `ackMs`. */
  adopt(copy: Ledger, keys: ReadonlySet<string>, ackMs: number): void {
    const { nowMs } = this.#stage;
    for (const [key, write] of copy.writes) {
      if (this.writes.has(key)) continue;
      const droppedMs = keys.has(key) ? NEVER : nowMs;
      this.writes.set(key, { ...write, ackMs, droppedMs });
    }
  }

  /** Records a grant or a renewal. The lease must live for its TTL from when the request was sent. */
  promised(sent: Sent, id: bigint, ttlSeconds: number): void {
    this.#responded(sent, "lease renewal", 0);
    if (this.#retired.has(sent.instance)) return;
    const lease = this.#leaseOf(id);
    // Backup mode loses the last entries of an instance that does not stop cleanly, also a revocation.
    const { ending = null } = lease.endedBy ?? {};
    if (!this.isLinearizable && ending !== null && ending !== "stopped") lease.endMs = NEVER;
    lease.promisedUntilMs = Math.max(lease.promisedUntilMs, sent.beginMs + ttlSeconds * 1000);
    this.#checkLease(id, lease);
  }

  /** An instance revokes a lease, which its watchers see at once. No client asks for that. */
  expired(instance: Instance, id: bigint): void {
    if (this.#retired.has(instance)) return;
    const lease = this.#leaseOf(id);
    if (lease.endMs === NEVER) this.#stage.count("checked: lease expiry");
    lease.endMs = Math.min(lease.endMs, this.#stage.nowMs);
    lease.endedBy = instance;
    this.#checkLease(id, lease);
  }

  #leaseOf(id: bigint): Lease {
    if (!this.#leases.has(id)) this.#leases.set(id, { promisedUntilMs: 0, endMs: NEVER });
    return this.#leases.get(id)!;
  }

  #checkLease(id: bigint, { promisedUntilMs, endMs }: Lease): void {
    const earlyMs = Math.round(promisedUntilMs - endMs);
    if (earlyMs <= LEASE_SLACK_MS || (!this.isLinearizable && this.hasOverlapped)) return;
    this.#stage.report("lease-early", `lease ${id} ended ${earlyMs} ms before its time`);
  }

  /** Once an instance has responded, those that responded before it must serve no new request. */
  #responded({ instance, beginMs }: Sent, kind: string, revision: number): void {
    this.#revision = Math.max(this.#revision, revision);
    const firstMs = this.firstResponses.get(instance);
    if (firstMs === undefined) this.firstResponses.set(instance, this.#stage.nowMs);
    if (firstMs === undefined || this.#profile.mode !== "synced") return;
    for (const [successor, sinceMs] of this.firstResponses) {
      if (sinceMs <= firstMs || sinceMs >= beginMs) continue;
      const rule = kind === "write" ? "two-writers" : "replaced-serves";
      const message = `${instance.name} served a ${kind} after ${successor.name} had responded`;
      this.#stage.report(rule, message);
    }
  }
}

export function textOf(writes: readonly Write[]): string {
  const [{ key, instance, beginMs, ackMs }] = writes as [Write];
  const more = writes.length > 1 ? ` and ${writes.length - 1} more` : "";
  return `${key} (${instance.name}, ${beginMs.toFixed(0)} to ${ackMs.toFixed(0)})${more}`;
}
