/**
 * Ends a downgrade once every member runs the target version, as etcd's monitor does. The leader
 * asks the members for their versions. A member that does not answer, or does not know the
 * question, counts as running another version.
 */
import { encodeMembershipDowngradeInfoSetRequest } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { type Clock, every, type Logger, type Timer } from "../../io/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { Membership } from "../../state/cluster/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { NodeView } from "../replication/node-view.ts";
import type { PeerRequests } from "../requests/peer-requests.ts";
import type { Proposer } from "../requests/proposer.ts";

const QUESTION = "server-version";

export interface DowngradeMonitorParts {
  readonly node: NodeView;
  readonly membership: Membership;
  readonly proposer: Pick<Proposer, "proposeAsLeader">;
  readonly transport: Pick<PeerTransport, "request">;
  readonly peerRequests: PeerRequests;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly memberId: bigint;
  /** Version of this program, such as 3.7.1. */
  readonly version: string;
  /** Time between two checks; 0 for none. */
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

export class DowngradeMonitor {
  readonly #parts: DowngradeMonitorParts;
  #timer: Timer | null = null;

  constructor(parts: DowngradeMonitorParts) {
    this.#parts = parts;
    const body = utf8(parts.version);
    parts.peerRequests.register(QUESTION, (_from, _body, respond) => respond({ status: 0, body }));
  }

  start(): void {
    const { clock, intervalMs } = this.#parts;
    if (intervalMs > 0) this.#timer = every(clock, intervalMs, () => this.#look());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #look(): void {
    const { node, membership, transport, memberId, version, timeoutMs } = this.#parts;
    const target = membership.downgradeTarget();
    if (target === "" || !node.isLeader() || !isOfLevel(version, target)) return;
    const others = membership.members().filter(({ id }) => id !== memberId);
    let left = others.length;
    if (left === 0) this.#end(target);
    for (const { id } of others) {
      transport.request(id, QUESTION, new Uint8Array(0), timeoutMs, (answer) => {
        const isThere = answer?.status === 0 && isOfLevel(utf8Text(answer.body), target);
        if (isThere && --left === 0) this.#end(target);
      });
    }
  }

  #end(target: string): void {
    const { membership, proposer, logger } = this.#parts;
    // The downgrade may have ended or been replaced while the members were asked.
    if (membership.downgradeTarget() !== target || this.#timer === null) return;
    const request = { enabled: false, ver: "" };
    const encode = encodeMembershipDowngradeInfoSetRequest;
    if (!proposer.proposeAsLeader(CommandKind.downgradeInfoSet, encode, request)) return;
    logger.info("the cluster has been downgraded", { "cluster-version": target });
  }
}

/** Returns whether both versions have the same major and minor number. */
function isOfLevel(version: string, target: string): boolean {
  const levelOf = (text: string): string => text.split(".").slice(0, 2).join(".");
  return levelOf(version) === levelOf(target);
}
