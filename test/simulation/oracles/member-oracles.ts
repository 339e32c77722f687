/**
 * Looks at a member from the inside while it runs: what it applies, what it tells its watchers, which leases it
 * takes away, in which term it leads. Compared between all members and all lives at once.
 */

import type { Message } from "../../../src/raft/index.ts";
import type { Member } from "../../../src/server/index.ts";
import {
  CommandKind,
  decodeCommand,
  type ReplicatedState,
} from "../../../src/state/machine/index.ts";
import { LeadersByTerm } from "../checkers/one-leader-per-term.ts";
import { SameState } from "../checkers/same-state.ts";
import type { Violation } from "../checkers/violations.ts";
import type { SimWorld } from "../world/sim-world.ts";
import type { AuthOracle } from "./auth-oracle.ts";
import { DeadlineOracle } from "./deadline-oracle.ts";
import { ImpliedRequests } from "./implied-requests.ts";
import type { LeaseOracle } from "./lease-oracle.ts";
import type { Recorder } from "./recorder.ts";
import { SpaceOracle } from "./space-oracle.ts";
import { isAtRest, rowsFingerprint, stateFingerprint, TextHash } from "./state-fingerprint.ts";
import { TtlPromises } from "./ttl-promises.ts";
import { replacingRevisions, VersionDeadlines } from "./version-deadlines.ts";

/** The whole state is compared at every index that this divides. */
const FINGERPRINT_INTERVAL = 16;

export class MemberOracles {
  readonly space: SpaceOracle;
  readonly ttls: TtlPromises;
  readonly implied: ImpliedRequests;
  readonly versions = new VersionDeadlines();
  readonly #deadlines: DeadlineOracle;
  /** Indexes of the commands that were applied anywhere. */
  readonly #commands = new Set<number>();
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
  /** The state in which the rows of each member were last compared. */
  readonly #looked = new WeakMap<Member, string>();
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
    this.space = new SpaceOracle((violation) => recorder.report(violation));
    this.ttls = new TtlPromises(world, recorder);
    this.implied = new ImpliedRequests(recorder);
    this.#deadlines = new DeadlineOracle((violation) => recorder.report(violation));
    leases.ttls = this.ttls;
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
    // A restore can apply an archived compaction that no member has applied before.
    this.#recorder.compactedRevision = Math.max(
      this.#recorder.compactedRevision,
      store.compactRevision(),
    );
    this.#deadlines.watch(name, member.state, (transition) => {
      if (this.#commands.has(transition.index)) return;
      this.#commands.add(transition.index);
      this.ttls.applied(transition);
      this.versions.applied(transition, member.state, this.#world.nowMs);
      this.implied.applied(transition, this.#world.nowMs);
    });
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

  /** Follows a replay of the archive, which may have entries that no member has lived to apply. */
  watchReplay(state: ReplicatedState): void {
    this.#deadlines.watch("the archive", state, (transition) => {
      if (!this.#commands.has(transition.index)) this.implied.applied(transition, null);
    });
  }

  /** Compares the state after an entry that was restored from an archive; null where nobody looked. */
  restored(index: number, state: string): Violation | null {
    const isSeen = index % FINGERPRINT_INTERVAL === 0;
    return isSeen ? this.#states.observe(index, "the archive", state) : null;
  }

  /** Looks at the rows of a database that is at rest. */
  look(name: string, member: Member): void {
    if (!isAtRest(member)) return;
    const { store, stateMachine, storage } = member.state;
    const at = `${store.revision()}/${store.compactRevision()}`;
    // Hashing the rows takes long, and an idle member commits nothing.
    const version = `${at} ${stateMachine.appliedIndex()} ${storage.database.inUseBytes()}`;
    if (this.#looked.get(member) === version) return;
    this.#looked.set(member, version);
    const revisions = replacingRevisions(member.state);
    const rows = `${rowsFingerprint(member)}, deadlines until ${revisions}`;
    this.#recorder.report(this.#rows.observe(at, name, rows));
    if (revisions.every((revision) => revision > store.compactRevision())) return;
    const message = `${name} stores a deadline of a version that revision ${revisions[0]} has replaced, at ${at}`;
    this.#recorder.report({ rule: "deadline-kept", message });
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
