/** Answers health probes. */
import { type ActiveAlarm, ALARM_NAMES, alarmText, type HealthService } from "../../api/index.ts";
import { CAIRN_VERSION, ETCD_VERSION } from "../../base/version.ts";
import type { Alarms, Membership } from "../../state/cluster/index.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { NodeView } from "../replication/node-view.ts";
import type { Reads } from "../replication/reads.ts";
import type { ServingState } from "../requests/serving-state.ts";

export interface HealthParts {
  readonly node: NodeView;
  readonly alarms: Alarms;
  readonly membership: Membership;
  readonly reads: Reads;
  readonly corruption: { report(): string | null };
  readonly serving: ServingState;
  readonly memberId: bigint;
  readonly stalledDiskMs: () => number;
  readonly disks: { fullReason(): string | null };
  readonly memory: Pick<MemoryGuard, "isFull">;
}

export class MemberHealth implements HealthService {
  readonly #parts: HealthParts;

  constructor(parts: HealthParts) {
    this.#parts = parts;
  }

  hasLeader(): boolean {
    return this.#parts.node.leader() !== 0n;
  }

  activeAlarms(): ActiveAlarm[] {
    return this.#parts.alarms.list().map(({ type, memberId }) => ({
      name: ALARM_NAMES.get(type) ?? "UNKNOWN",
      text: alarmText(memberId, type),
    }));
  }

  isLearner(): boolean {
    return this.#parts.membership.member(this.#parts.memberId)?.isLearner ?? false;
  }

  corruption(): string | null {
    return this.#parts.corruption.report();
  }

  stalledDiskMs(): number {
    return this.#parts.stalledDiskMs();
  }

  isMemoryFull(): boolean {
    return this.#parts.memory.isFull();
  }

  fullDisk(): string | null {
    return this.#parts.disks.fullReason();
  }

  probeRead(serializable: boolean, done: (error: string | null) => void): void {
    if (serializable) {
      done(null);
      return;
    }
    const rejection = this.#parts.serving.check("Readiness");
    if (rejection) done(rejection.message);
    else this.#parts.reads.wait((failure) => done(failure === null ? null : failure.message));
  }

  versions() {
    const { membership } = this.#parts;
    return {
      server: ETCD_VERSION,
      cluster: membership.clusterVersion() || "not_decided",
      storage: membership.storageVersion.get() || "unknown",
      cairn: CAIRN_VERSION,
    };
  }
}
