/** Checks that a member has a reason for each compaction and each change of the NOSPACE alarm that it proposes. */
import { AlarmRequestAlarmAction, AlarmType } from "../../../src/api/index.ts";
import type { Member } from "../../../src/server/index.ts";
import { MEMBER_ITSELF } from "../../../src/state/auth/index.ts";
import { CommandKind } from "../../../src/state/machine/index.ts";
import type { Violation } from "../checkers/violations.ts";
import type { SimMember } from "../members/sim-member.ts";

/** More than the simulated requests that may wait at one member add to its database. */
const REQUEST_BYTES_MAX = 40_000;

/** History may take a third of what a received snapshot leaves of a disk, and a compaction begins a little earlier. */
const HISTORY_DISK_FRACTION_MIN = 1 / 6;

/** Returns the limits that follow from a member's flags and the settings of its cluster. */
export function limitsOf({ options, state }: Member) {
  return options.settings!.read(state.membership.settings.values());
}

function isFull({ member }: SimMember): boolean {
  const { database } = member!.state.storage;
  const bytes = database.inUseBytes() + database.volatileBytes();
  return bytes + REQUEST_BYTES_MAX >= limitsOf(member!).quotaBytes;
}

export class SpaceOracle {
  /** Number of compactions that members have proposed to make room. */
  compactionCount = 0;
  /** Whether a member has raised NOSPACE with a full database. The alarm applies to all members. */
  #hasBeenFull = false;
  readonly #members = new Set<SimMember>();
  readonly #report: (violation: Violation) => void;

  constructor(report: (violation: Violation) => void) {
    this.#report = report;
  }

  watch(simulated: SimMember, member: Member): void {
    this.#members.add(simulated);
    const { proposer } = member.parts;
    const proposeAs = proposer.proposeAs.bind(proposer);
    proposer.proposeAs = (asker, kind, encode, request, ...rest) => {
      if (asker === MEMBER_ITSELF && kind === CommandKind.compaction) this.#compacts(simulated);
      if (asker === MEMBER_ITSELF && kind === CommandKind.deadlineWrite) this.#removes(simulated);
      if (kind === CommandKind.alarm && request.alarm === AlarmType.NOSPACE) {
        if (request.action === AlarmRequestAlarmAction.ACTIVATE) this.#raises(simulated);
        else if (asker === MEMBER_ITSELF) this.#disarms(simulated, request.memberID);
      }
      proposeAs(asker, kind, encode, request, ...rest);
    };
  }

  /** Returns whether a member may reject a write for lack of space. */
  isOutOfSpace(simulated: SimMember): boolean {
    const member = simulated.member!;
    if (member.state.alarms.isActive(AlarmType.NOSPACE) && this.#hasBeenFull) return true;
    return isFull(simulated) && !hasReclaimableHistory(member);
  }

  /** Returns whether other programs have just filled a disk that the connected quorum of a member needs. */
  lacksQuorumWithRoom({ member }: SimMember): boolean {
    const { node, memberId, options } = member!;
    const { voters } = node.raft.configuration;
    const filled = [...this.#members].filter(
      ({ disk }) => disk.recentCapacityBytes() < disk.sizeBytes,
    );
    const hasRoom = (id: bigint): boolean =>
      (id === memberId || !Number.isNaN(options.transport.activeSinceMs(id))) &&
      !filled.some((each) => each.memberId === id);
    return filled.length > 0 && voters.filter(hasRoom).length <= voters.length / 2;
  }

  #compacts(simulated: SimMember): void {
    const { compactsWhenFull, retention } = limitsOf(simulated.member!);
    if (retention.mode !== "off") return;
    this.compactionCount++;
    const { database } = simulated.member!.state.storage;
    const diskShare =
      (database.inUseBytes() + database.volatileBytes()) / simulated.disk.recentCapacityBytes();
    const lacksDisk = diskShare >= HISTORY_DISK_FRACTION_MIN || this.lacksQuorumWithRoom(simulated);
    const isShort = isFull(simulated) || simulated.memory.wasShort() || lacksDisk;
    if (compactsWhenFull && isShort) return;
    const message = `${simulated.name} compacts although it has room, or may not`;
    this.#report({ rule: "needless-compaction", message });
  }

  #removes(simulated: SimMember): void {
    const { lessor, store } = simulated.member!.state;
    if (lessor.firstDetachedAt <= store.compactRevision()) return;
    const isShort = isFull(simulated) || this.lacksQuorumWithRoom(simulated);
    if (isShort && !hasReclaimableHistory(simulated.member!)) return;
    const message = `${simulated.name} removes unused leases although it has room or history`;
    this.#report({ rule: "needless-removal", message });
  }

  #raises(simulated: SimMember): void {
    if (isFull(simulated) && !hasReclaimableHistory(simulated.member!)) this.#hasBeenFull = true;
    else {
      const message = `${simulated.name} raises NOSPACE although it has room or history`;
      this.#report({ rule: "needless-alarm", message });
    }
  }

  /** Only the member that is full knows when it has room again. */
  #disarms({ name, member }: SimMember, owner: bigint): void {
    const { memberId, options } = member!;
    if (owner === memberId || Number.isNaN(options.transport.activeSinceMs(owner))) return;
    const message = `${name} disarms the alarm of the connected member ${owner.toString(16)}`;
    this.#report({ rule: "foreign-alarm", message });
  }
}

function hasReclaimableHistory(member: Member): boolean {
  const { store } = member.state;
  return limitsOf(member).compactsWhenFull && store.compactRevision() < store.revision();
}
