/** All members of a run, and what happens when one of them ends by itself. */

import { drainMicrotasks } from "bun:jsc";
import { AssertionError } from "../../../src/base/assert.ts";
import { TreeDamage } from "../../../src/bbolt/index.ts";
import { DatabaseDamage } from "../../../src/database/index.ts";
import { DiskError } from "../../../src/io/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { LostLog } from "../../../src/raft/index.ts";
import type { MemberOptions } from "../../../src/server/index.ts";
import { WalDamage } from "../../../src/wal/index.ts";
import { writeStubbornly } from "../clients/stubborn-writer.ts";
import type { MemberOracles } from "../oracles/member-oracles.ts";
import type { Recorder } from "../oracles/recorder.ts";
import { isAtRest } from "../oracles/state-fingerprint.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import type { ProcessEnd } from "../world/sim-process.ts";
import type { SimStore } from "../world/sim-store.ts";
import type { SimWorld } from "../world/sim-world.ts";
import type { Age } from "./age.ts";
import type { RandomSettings } from "./random-settings.ts";
import type { SimArchive } from "./sim-archive.ts";
import { type Beginning, SimMember } from "./sim-member.ts";

export interface ClusterParts {
  readonly world: SimWorld;
  readonly network: SimNetwork;
  readonly settings: RandomSettings;
  readonly overrides?: Partial<MemberOptions>;
  readonly oracles: MemberOracles;
  readonly recorder: Recorder;
  readonly archive?: SimArchive | null;
  readonly witness?: SimStore | null;
  readonly age?: Age | null;
}

const RESTART_MS_MAX = 3000;
/** Time in which a member must catch up after a fault has ended. */
const CATCH_UP_MS = 10_000;

export class SimCluster {
  readonly members: SimMember[] = [];
  /** How often members ended by themselves, by why. */
  readonly ends = new Map<string, number>();
  /** No member is started again by itself. */
  keepDown = false;
  readonly #parts: ClusterParts;
  readonly #random: SeededRandom;
  #latestLeaderTerm = 0;

  constructor(parts: ClusterParts, size: number) {
    this.#parts = parts;
    this.#random = parts.world.random("cluster");
    const names = Array.from({ length: size }, (_, i) => `m${i + 1}`);
    const initialCluster = initialClusterOf(names);
    for (const name of names) this.#add(name, { kind: "new", initialCluster });
    parts.world.afterEvent = () => {
      if (parts.archive || parts.witness) drainMicrotasks();
      this.#checkLeases();
    };
  }

  /** Starts all, not at the same moment. */
  start(): void {
    for (const member of this.members) {
      this.#parts.world.after(this.#random.below(200), () => member.start());
    }
  }

  /** A machine more, on which a member may begin. */
  addMachine(beginning: Beginning): SimMember {
    return this.#add(`m${this.members.length + 1}`, beginning);
  }

  /** The archive of a new cluster can be replayed from the first entry, but that of an old one needs a base. */
  canLoseDisk(): boolean {
    const { age, archive } = this.#parts;
    return !age || archive!.store.inner.objects.keys().some((name) => name.includes("/base/"));
  }

  /** The only member loses its disk. It returns from the archive, which may end in an earlier term. */
  loseMachine(member: SimMember): void {
    member.wipe(member.beginning);
    this.#latestLeaderTerm = 0;
    this.restartLater(member);
  }

  /** Members that clients may try: also stopped processes, which do not answer. */
  serving(): SimMember[] {
    return this.members.filter(({ isUp, isReplaced }) => isUp && !isReplaced);
  }

  /** The one that leads in the newest term, as far as anybody knows. */
  leader(): SimMember | null {
    let found: SimMember | null = null;
    let term = -1;
    for (const each of this.members) {
      if (each.isReplaced || !each.member?.node.isLeader()) continue;
      if (each.member.node.term() <= term) continue;
      found = each;
      term = each.member.node.term();
    }
    return found;
  }

  /**
   * Starts a member on another machine in the place of one that runs on. That one gets no reads any more: it may answer
   * from its own state until it learns of its successor.
   */
  replace(member: SimMember): void {
    const { beginning } = member;
    // One that still takes the cluster over may end its successor.
    if (beginning.kind !== "new" || member.member === null) return;
    member.isReplaced = true;
    this.#latestLeaderTerm = 0;
    member.isRetired = true;
    const successorOf = beginning.successorOf ?? member.name;
    this.addMachine({ ...beginning, successorOf }).start();
    writeStubbornly(this.#parts.world, this.#parts.recorder, member);
  }

  restartLater(member: SimMember, delayMs = this.#random.below(RESTART_MS_MAX)): void {
    this.#parts.world.after(delayMs, () => {
      if (!this.keepDown && !member.isRetired) member.start();
    });
  }

  /**
   * Why the members do not agree yet: null when one leads, all have applied everything and are in the same
   * state. Retired ones do not count.
   */
  disagreement(): string | null {
    const members = this.members.filter(({ isRetired }) => !isRetired);
    const leader = this.leader();
    if (leader?.member == null) return "nobody leads";
    const commit = leader.member.node.commit();
    if (leader.member.node.lastIndex() !== commit) return `${leader.name} has uncommitted entries`;
    const voters = new Set(leader.member.state.membership.members().map(({ id }) => id));
    for (const each of members) {
      const { member, name } = each;
      if (member === null) return `${name} is down`;
      if (!voters.has(each.memberId)) continue;
      if (!each.isReady) return `${name} is not ready`;
      if (member.node.leader() !== leader.memberId)
        return `${name} follows ${member.node.leader()}`;
      const applied = member.state.stateMachine.appliedIndex();
      if (applied !== commit) return `${name} applied ${applied} of ${commit}`;
      if (!isAtRest(member)) return `${name} has writes that are not in its file`;
    }
    return null;
  }

  /** Returns whether a recent fault of the member's process, disk, memory or link to a leader may hold it back. */
  mayLag(member: SimMember): boolean {
    const { world, network } = this.#parts;
    const sinceMs = world.nowMs - CATCH_UP_MS;
    const leaders = this.members.filter((each) => each !== member && each.ledMs >= sinceMs);
    return (
      member.returnedMs >= sinceMs ||
      member.disk.wasFaulty(sinceMs) ||
      member.memory.wasShort() ||
      leaders.some(({ name }) => network.wasFaulty(name, member.name, sinceMs))
    );
  }

  /** No leader may read without asking a quorum once a leader of a later term was elected. */
  #checkLeases(): void {
    const leader = this.leader();
    if (leader !== null) leader.ledMs = this.#parts.world.nowMs;
    const term = leader?.member?.node.term() ?? 0;
    this.#latestLeaderTerm = Math.max(this.#latestLeaderTerm, term);
    for (const { name, member, services, process, isReplaced } of this.members) {
      // A paused process delivers its overdue ticks before it reads. A replaced member is fenced by the archive.
      // One that has closed its listeners gets neither ticks nor reads.
      if (services === null || process.isBehind || isReplaced) continue;
      const { raft } = member.node;
      if (raft.term >= this.#latestLeaderTerm || raft.readableIndex() < 0) continue;
      const message = `${name} holds a lease in term ${raft.term}, but term ${this.#latestLeaderTerm} has a leader`;
      this.#parts.recorder.report({ rule: "stale-lease", message });
    }
  }

  #add(name: string, beginning: Beginning): SimMember {
    const { archive = null, ...parts } = this.#parts;
    const onEnd = (ended: SimMember, end: ProcessEnd) => this.#ended(ended, end);
    const member = new SimMember(name, beginning, { ...parts, archive, onEnd });
    this.members.push(member);
    return member;
  }

  #ended(member: SimMember, end: ProcessEnd): void {
    const { world, recorder } = this.#parts;
    world.note(`end ${member.name} ${textOf(end)}`);
    this.#count(end.kind === "exit" ? end.reason.split(":")[0]! : end.kind);
    if (end.kind === "power") {
      if (this.#random.chance(0.3)) member.disk.kill();
      else member.losePower(this.#random.below(2 ** 31));
      this.restartLater(member);
      return;
    }
    // These members have no supervisor, so this stands in for its restart. The disk stays as full as it is, and only
    // another program may have caused that. `space/` tests the real supervisor.
    if (
      textOf(end).includes("no space left") &&
      member.disk.capacityBytes < member.disk.sizeBytes
    ) {
      member.disk.kill();
      this.restartLater(member);
      return;
    }
    if (isDiskFailure(end)) {
      // The machine is rebooted: pages that could not be written are gone.
      member.losePower(this.#random.below(2 ** 31));
      this.restartLater(member);
      return;
    }
    member.disk.kill();
    if (end.kind === "exit" && end.reason.startsWith("archive: ")) {
      // A supervisor tries again until the store answers.
      this.restartLater(member);
      return;
    }
    if (member.isRetired && end.kind === "exit") return;
    if (!(member.isRotten && isRejectedLog(end))) {
      recorder.report({ rule: "ended", message: `${member.name} ended: ${textOf(end)}` });
    }
    member.isRetired = true;
  }

  #count(kind: string): void {
    this.ends.set(kind, (this.ends.get(kind) ?? 0) + 1);
  }
}

export function initialClusterOf(names: readonly string[]): string {
  return names.map((name) => `${name}=http://${name}.test:2380`).join(",");
}

/** One that was injected: any other is the program's own mistake. */
function isDiskFailure(end: ProcessEnd): boolean {
  if (end.kind === "exit") return /^disk EIO:|bytes from the disk: EIO/.test(end.reason);
  // The database reports a page that the disk cannot read as corruption.
  if (end.kind === "broken" && end.error instanceof TreeDamage) {
    return end.error.reason.includes("EIO");
  }
  if (end.kind !== "broken" || !(end.error instanceof DiskError)) return false;
  return end.error.code === "EIO";
}

/** Bit rot excuses an exit that reports a corrupt or incomplete log, but not a crash. */
function isRejectedLog(end: ProcessEnd): boolean {
  if (end.kind === "exit") return end.reason.startsWith("refused: ");
  if (end.kind !== "broken") return false;
  // A real member would fetch a database that begins after the damage.
  if (end.error instanceof DatabaseDamage) return end.error.reason.includes("log is corrupt");
  return end.error instanceof WalDamage || end.error instanceof LostLog;
}

function textOf(end: ProcessEnd): string {
  if (end.kind === "power") return "without power";
  if (end.kind === "exit") return end.reason;
  const { error } = end;
  if (!(error instanceof Error)) return String(error);
  const kind = error instanceof AssertionError ? "assertion" : error.name;
  return `${kind}: ${error.message}\n${error.stack ?? ""}`;
}
