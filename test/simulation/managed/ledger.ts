/** The clients of a run, and the checks of what they and the leaders do. */

import {
  decodeKeyValue,
  decodeRangeRequest,
  encoded,
  encodeRangeRequest,
} from "../../../src/api/index.ts";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { majorityOf } from "../../../src/base/majority.ts";
import { listContents } from "../../../src/io/index.ts";
import type { MembershipChange } from "../../../src/raft/index.ts";
import type { Member } from "../../../src/server/index.ts";
import type { Stage } from "../archive/stage.ts";
import { ClientCall } from "../clients/client-call.ts";
import type { Instance } from "./instance.ts";

const CALL_TIMEOUT_MS = 4000;
/** Time for which a leader may rely on a probe, or on an application. */
const OBSERVATION_MS = 2000;
const APPLICATION_MS = 12_000;

interface Write {
  readonly key: string;
  readonly revision: number;
}

export class Ledger {
  /** Acknowledged writes by revision. */
  readonly writes = new Map<number, Write>();
  /** Smallest size that was requested since the cluster last settled. */
  sizeMin: number;
  readonly #stage: Stage;
  readonly #instancesById = new Map<bigint, Instance>();
  #writeCount = 0;
  #clusterId: bigint | null = null;

  constructor(stage: Stage, size: number) {
    this.#stage = stage;
    this.sizeMin = size;
  }

  get hasWrites(): boolean {
    return this.#clusterId !== null;
  }

  /** Called with each member before it starts. */
  watch(instance: Instance, member: Member): void {
    const { raft } = member.node;
    this.#instancesById.set(member.memberId, instance);
    const propose = raft.proposeMembershipChange.bind(raft);
    raft.proposeMembershipChange = (change, data) => {
      if (!instance.wasPaused) this.#checkChange(raft.configuration.voters, change);
      this.#stage.count(`change: ${change.kind}`);
      return propose(change, data);
    };
  }

  /** Returns whether the write was acknowledged. */
  async write(instance: Instance): Promise<boolean> {
    const key = `k${++this.#writeCount}`;
    const { clusterId, parts } = instance.member!;
    // The simulation calls the services without the call gate, which would return this error.
    if (parts.fence.writeRejection !== null) return false;
    const response = await this.put(instance, key);
    if (response === null) return false;
    const { revision } = response.header;
    this.#stage.world.note(`${instance.machine.name} put ${key} at revision ${revision}`);
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId) {
      this.#stage.report("two-clusters", `${key} was acknowledged by a second cluster`);
    } else if (this.writes.has(revision)) {
      this.#stage.report(
        "two-histories",
        `${key} and ${this.writes.get(revision)!.key} have revision ${revision}`,
      );
    }
    this.writes.set(revision, { key, revision });
    return true;
  }

  /**
   * Checks that a member has all acknowledged writes. It may lack those after `keptRevision`, which are then forgotten.
   * Returns false if it does not respond.
   */
  async checkWrites(instance: Instance, keptRevision: number): Promise<boolean> {
    const acknowledged = [...this.writes.values()];
    const request = decodeRangeRequest(
      encoded(encodeRangeRequest, { key: utf8("k"), range_end: utf8("l") }),
    );
    const response = await this.call(instance, ({ kv }, call) => kv.range(request, call));
    if (response === null) return false;
    const keys = new Set(
      (response.kvs ?? []).map((record) => utf8Text(decodeKeyValue(record).key)),
    );
    for (const { key, revision } of acknowledged.filter(({ key }) => !keys.has(key))) {
      if (revision > keptRevision) this.writes.delete(revision);
      else this.#stage.report("lost-write", `${instance.machine.name} lacks ${key}`);
    }
    this.#stage.count("checked: writes");
    return true;
  }

  /** Returns the response, or null. */
  protected put(instance: Instance, key: string) {
    const { requests } = this.#stage;
    return this.call(instance, (services, call) => {
      requests.churn(services);
      requests.put(services, { key: utf8(key) }, call);
    });
  }

  /** Returns null if the call fails, or if the member does not respond while it serves. */
  async call(instance: Instance, send) {
    const response = new Promise((resolve) => {
      instance.process.input(1, () => {
        const call = new ClientCall((result) => resolve(instance.isServing ? result : null));
        if (!instance.isServing) return resolve(null);
        const { services, parts } = instance.member!;
        try {
          send(services, call);
        } catch (error) {
          // The gate in front of a real member's services does the same.
          if (!parts.corruption.contain(error)) throw error;
          resolve(null);
        }
      });
    });
    return (await this.#stage.within(CALL_TIMEOUT_MS, response)) ?? null;
  }

  #checkChange(voters: readonly bigint[], { kind, member }: MembershipChange): void {
    const { nowMs } = this.#stage;
    const after = voters.filter((id) => id !== member).concat(kind === "add-voter" ? [member] : []);
    const isAlive = (id: bigint): boolean =>
      (this.#instancesById.get(id)?.endMs ?? 0) >= nowMs - OBSERVATION_MS;
    if (kind !== "add-learner" && after.filter(isAlive).length < majorityOf(after.length)) {
      this.#stage.report(
        "unsafe-change",
        `${kind} of ${member.toString(16)} leaves no healthy quorum`,
      );
    }
    const removed = kind === "remove" ? this.#instancesById.get(member) : undefined;
    if (removed === undefined) return;
    const { machine, site, disk } = removed;
    const hasData =
      machine.disk === disk &&
      removed.successor === null &&
      listContents(disk, "/data/member/wal").some((name) => name.endsWith(".wal"));
    const isWanted = site.machines.indexOf(machine) < this.sizeMin;
    if (hasData && isWanted && machine.diskChangedMs < nowMs - APPLICATION_MS) {
      this.#stage.report(
        "needless-removal",
        `${machine.name} was removed although it has its data`,
      );
    }
  }
}
