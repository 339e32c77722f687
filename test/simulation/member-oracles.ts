/**
 * Looks at a member from the inside while it runs: what it applies, what it tells its watchers, which leases it
 * takes away, in which term it leads. Compared between all members and all lives at once.
 */
import type { Message } from "../../src/raft/index.ts";
import type { Member } from "../../src/server/index.ts";
import { CommandKind, decodeCommand } from "../../src/state/machine/index.ts";
import type { AuthOracle } from "./auth-oracle.ts";
import { LeadersByTerm } from "./checkers/one-leader-per-term.ts";
import { SameState } from "./checkers/same-state.ts";
import type { Violation } from "./checkers/violations.ts";
import type { LeaseOracle } from "./lease-oracle.ts";
import type { Recorder } from "./recorder.ts";
import type { SimWorld } from "./sim-world.ts";
import { isAtRest, rowsFingerprint, stateFingerprint, TextHash } from "./state-fingerprint.ts";

/** The whole state is compared at every index that this divides. */
const FINGERPRINT_INTERVAL = 16;

export class MemberOracles {
  /** Whether a member has raised NOSPACE with a database at its quota. */
  hasBeenFull = false;
  readonly #world: SimWorld;
  readonly #recorder: Recorder;
  readonly #leases: LeaseOracle;
  /** Null where there are no users. */
  readonly #auth: AuthOracle | null;
  readonly #leaders = new LeadersByTerm();
  readonly #entries = new SameState("index");
  readonly #states = new SameState("applied index");
  /** Which rows there are follows from the two revisions once a compaction is swept. */
  readonly #rows = new SameState("rows");
  readonly #compactions = new SameState("compaction");
  /** Log index of each write, by the request that proposed it. */
  readonly #writes = new Map<string, number>();
  appliedCount = 0;

  constructor(
    world: SimWorld,
    recorder: Recorder,
    leases: LeaseOracle,
    auth: AuthOracle | null = null,
  ) {
    this.#auth = auth;
    this.#world = world;
    this.#recorder = recorder;
    this.#leases = leases;
  }

  /** Only a leader sends these. */
  sent(name: string, messages: readonly Message[]): void {
    for (const { kind, term } of messages) {
      if (kind !== "append" && kind !== "heartbeat" && kind !== "snapshot") continue;
      this.#recorder.report(this.#leaders.observe(term, name));
    }
  }

  watch(name: string, member: Member): void {
    const { hub, stateMachine, lessor, store } = member.state;
    const auth = this.#auth;
    let changed: Uint8Array[] = [];
    // The recorder needs the events of every revision, even if nobody watches.
    hub.wantsEvents = () => true;
    const notify = hub.notify.bind(hub);
    hub.notify = (batch) => {
      this.#recorder.applied(name, batch);
      if (auth !== null) changed = batch.events.map(({ key }) => key);
      notify(batch);
    };
    const apply = stateMachine.apply.bind(stateMachine);
    const watched: typeof apply = (entry, ...more) => {
      const before = stateMachine.appliedIndex();
      changed = [];
      const isDone = apply(entry, ...more);
      const recorder = this.#recorder;
      recorder.compactedRevision = Math.max(recorder.compactedRevision, store.compactRevision());
      if (!isDone) return false;
      if (entry.index <= before) return true;
      auth?.applied(name, member, entry, changed);
      this.#applied(name, member, entry);
      return true;
    };
    stateMachine.apply = watched;
    const revoke = lessor.beginRevoke.bind(lessor);
    lessor.beginRevoke = (id) => {
      this.#leases.revoked(name, id);
      return revoke(id);
    };
  }

  /** Compares the state after an entry that was restored from an archive; null where nobody looked. */
  restored(index: number, state: string): Violation | null {
    const isSeen = index % FINGERPRINT_INTERVAL === 0;
    return isSeen ? this.#states.observe(index, "the archive", state) : null;
  }

  /** Looks at the rows of a database that is at rest. */
  look(name: string, member: Member): void {
    if (!isAtRest(member)) return;
    const { store } = member.state;
    const at = `${store.revision()}/${store.compactRevision()}`;
    this.#recorder.report(this.#rows.observe(at, name, rowsFingerprint(member)));
  }

  #checkAppliedOnce(name: string, index: number, data: Uint8Array, hash: string): void {
    const command = decodeCommand(data);
    if (command === null || command.requestId === 0 || command.kind > CommandKind.leaseRevoke) {
      return;
    }
    const request = `${command.origin}/${command.requestId}/${hash}`;
    const first = this.#writes.get(request) ?? index;
    this.#writes.set(request, first);
    if (first === index) return;
    const message = `${name} applies the request of entry ${first} again as entry ${index}`;
    this.#recorder.report({ rule: "applied-twice", message });
  }

  #applied(
    name: string,
    member: Member,
    entry: { index: number; term: number; kind: number; data: Uint8Array },
  ): void {
    this.appliedCount++;
    const hash = new TextHash();
    hash.bytes(entry.data);
    const { index, term, kind } = entry;
    const text = `term ${term} kind ${kind} ${hash.text()}`;
    this.#recorder.report(this.#entries.observe(index, name, text));
    this.#checkAppliedOnce(name, index, entry.data, hash.text());
    if (index % FINGERPRINT_INTERVAL !== 0) return;
    for (const {
      hash: sum,
      compactRevision,
      hashRevision,
    } of member.state.store.compactionHashes()) {
      const at = `${compactRevision}-${hashRevision}`;
      this.#recorder.report(this.#compactions.observe(at, name, sum));
    }
    const state = stateFingerprint(member);
    this.#world.note(`state ${name} ${index} ${state}`);
    this.#recorder.report(this.#states.observe(index, name, state));
  }
}
