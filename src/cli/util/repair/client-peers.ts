/** Talks to the other members through their client endpoints. */
import { ALARM_NAMES, AlarmType, EtcdError, errUnhealthy } from "../../../api/index.ts";
import { hexId } from "../../../base/hex-id.ts";
import { pause } from "../../../io/index.ts";
import type { Member } from "../../../state/cluster/index.ts";
import {
  type CreateFile,
  type PeerStatus,
  type RepairPeers,
  RepairProblem,
} from "../../../storage/offline/index.ts";
import { jsonPage } from "../../ctl/doctor/json-pages.ts";
import { errorText, type Session } from "../../ctl/session.ts";
import { writeSnapshot } from "../../ctl/write-snapshot.ts";

const PATIENCE_MS = 30_000;
const RETRY_MS = 500;
const CORRUPT_ALARM = /memberID:(\d+) alarm:CORRUPT/;

export class ClientPeers implements RepairPeers {
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  async statuses(): Promise<PeerStatus[]> {
    const asked = this.#session.endpoints.map((endpoint) => this.#status(endpoint));
    return (await Promise.all(asked)).filter((status) => status !== null);
  }

  async members(): Promise<Member[]> {
    const { client, bounded } = this.#session;
    const { members } = await orRefuse("list the members", () =>
      client.cluster.memberList({ linearizable: true }, bounded),
    );
    return members.map(
      ({ ID: id, peerURLs: peerUrls, clientURLs: clientUrls, name, isLearner }) => ({
        id,
        peerUrls,
        clientUrls,
        name,
        isLearner,
      }),
    );
  }

  async remove(memberId: bigint): Promise<void> {
    const { client, bounded } = this.#session;
    try {
      await this.#patiently(() => client.cluster.memberRemove({ ID: memberId }, bounded));
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      const isGone = !(await this.members()).some(({ id }) => id === memberId);
      if (!isGone) throw new RepairProblem(`failed to remove the member: ${errorText(error)}`);
    }
  }

  async add(peerUrls: readonly string[], isLearner: boolean): Promise<bigint> {
    const { client, bounded } = this.#session;
    const { member } = await orRefuse("add the member", () =>
      this.#patiently(() => client.cluster.memberAdd({ peerURLs: peerUrls, isLearner }, bounded)),
    );
    if (member === undefined)
      throw new RepairProblem("the cluster did not return the ID of the new member");
    return member.ID;
  }

  async fetchDatabase(endpoint: string, create: CreateFile): Promise<void> {
    const { client, context } = this.#session;
    const one = client.only(endpoint);
    let file: ReturnType<CreateFile> | undefined;
    let sizeBytes = 0;
    try {
      await orRefuse("fetch a snapshot", async () => {
        await one.logIn();
        await writeSnapshot(context.newDigest, one.maintenance.snapshot(), (response, position) => {
          const { blob, remaining_bytes: remainingBytes } = response;
          // The announced size does not include the digest, which comes last.
          sizeBytes ||= blob.length + remainingBytes;
          file ??= create(sizeBytes);
          if (position < sizeBytes) file.write(blob);
        });
      });
    } finally {
      one.close();
    }
  }

  /**
   * Retries a call while the cluster reports itself unhealthy. Members that have just connected do
   * not count towards the majority, and the refused call changed nothing.
   */
  async #patiently<Answer>(call: () => Promise<Answer>): Promise<Answer> {
    const { clock } = this.#session.context;
    const untilMs = clock.monotonicMs() + PATIENCE_MS;
    for (;;) {
      try {
        return await call();
      } catch (error) {
        const isUnhealthy = error instanceof EtcdError && error.message === errUnhealthy.message;
        if (!isUnhealthy || clock.monotonicMs() > untilMs) throw error;
      }
      await pause(clock, RETRY_MS);
    }
  }

  async #status(endpoint: string): Promise<PeerStatus | null> {
    const { client, bounded, context } = this.#session;
    const one = client.only(endpoint);
    try {
      await one.logIn();
      const status = await one.maintenance.status({}, bounded);
      if (status.header === undefined) return null;
      const leads = status.leader === status.header.member_id;
      const page = leads ? await jsonPage(this.#session, endpoint, "/status") : undefined;
      return {
        endpoint,
        memberId: status.header.member_id,
        clusterId: status.header.cluster_id,
        appliedIndex: status.raftAppliedIndex,
        isLearner: status.isLearner,
        hasLeader: status.leader !== 0n,
        isHolder: page?.witness?.holder === hexId(status.header.member_id),
        corrupt: status.errors.flatMap(corruptMember),
      };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      context.io.stderr.write(`${endpoint} does not respond: ${errorText(error)}\n`);
      return null;
    } finally {
      one.close();
    }
  }
}

/**
 * Reads the ids of members with a CORRUPT alarm from the text form of Status, which leaves out
 * zeros.
 */
function corruptMember(text: string): bigint[] {
  if (!text.includes(`alarm:${ALARM_NAMES.get(AlarmType.CORRUPT)}`)) return [];
  return [BigInt(CORRUPT_ALARM.exec(text)?.[1] ?? "0")];
}

async function orRefuse<Answer>(what: string, call: () => Promise<Answer>): Promise<Answer> {
  try {
    return await call();
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    throw new RepairProblem(`failed to ${what}: ${errorText(error)}`);
  }
}
