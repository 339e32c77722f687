/**
 * Serves this member's database to peers whose own file is corrupt. Any member can do so, also
 * without a leader, because every applied state is committed. Each peer reads one copy at a time.
 */
import { AlarmType } from "../../api/index.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import type { Database, DatabaseSnapshot } from "../../database/index.ts";
import type { Background, Clock, Logger, Timer } from "../../io/index.ts";
import type { PeerAnswer } from "../../peer/index.ts";
import type { Alarms, Membership } from "../../state/cluster/index.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";
import type { PeerRequests } from "../requests/peer-requests.ts";
import type { CorruptionGuard } from "./corruption-guard.ts";
import {
  BEGIN_REQUEST,
  CHUNK_BYTES,
  decodeNumbers,
  encodeNumbers,
  KEEP_REQUEST,
  OPEN_REQUEST,
  READ_REQUEST,
  STATUS_REJECTED,
} from "./repair-messages.ts";

/** A copy that nobody reads for this long is closed, because it keeps pages from being reused. */
const IDLE_MS = 30_000;
const CORRUPT_TOO = "its database is corrupt, too";

export interface RepairSourceParts {
  readonly database: Database;
  readonly committer: Pick<DatabaseCommitter, "commit">;
  readonly corruption: Pick<CorruptionGuard, "rejection" | "report" | "errorOf">;
  readonly membership: Pick<Membership, "member">;
  readonly alarms: Pick<Alarms, "list">;
  readonly memberId: bigint;
  readonly peerRequests: PeerRequests;
  /** Called when a member begins to fetch a copy from any of its peers. */
  readonly onRepair: (member: bigint) => void;
  readonly background: Background;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Copy {
  readonly id: number;
  readonly snapshot: DatabaseSnapshot;
  /** Offset of the next chunk. */
  offset: number;
  timer: Timer;
}

type Respond = (answer: PeerAnswer) => void;

export class RepairSource {
  readonly #parts: RepairSourceParts;
  readonly #copies = new Map<bigint, Copy>();
  #nextId = 1;
  #stopped = false;

  constructor(parts: RepairSourceParts) {
    this.#parts = parts;
    parts.peerRequests.register(BEGIN_REQUEST, (from, _body, respond) => {
      parts.onRepair(from);
      respond({ status: 0, body: EMPTY_BYTES });
    });
    parts.peerRequests.register(KEEP_REQUEST, (from, _body, respond) => {
      this.#keepOpen(from);
      respond({ status: 0, body: EMPTY_BYTES });
    });
    parts.peerRequests.register(OPEN_REQUEST, (from, body, respond) => {
      this.#open(from, decodeNumbers(body, 1), respond);
    });
    parts.peerRequests.register(READ_REQUEST, (from, body, respond) => {
      const numbers = decodeNumbers(body, 2);
      parts.background.add(() => {
        respond(this.#read(from, numbers));
        return false;
      });
    });
  }

  stop(): void {
    this.#stopped = true;
    for (const member of this.#copies.keys()) this.#close(member);
  }

  #open(from: bigint, numbers: readonly number[] | null, respond: Respond): void {
    const { database, committer, logger } = this.#parts;
    const reason =
      numbers === null ? "the request is malformed" : this.#obstacle(from, numbers[0]!);
    if (reason !== null) {
      respond(rejection(reason));
      return;
    }
    committer.commit(() => {
      if (this.#stopped) return;
      this.#close(from);
      const snapshot = database.openSnapshot();
      snapshot.onRevoked = () => this.#close(from);
      const id = this.#nextId++;
      this.#copies.set(from, { id, snapshot, offset: 0, timer: this.#closeLater(from) });
      const fields = { "remote-peer-id": from, "total-bytes": snapshot.totalBytes };
      logger.info("sending the database to a peer that is repairing its copy", fields);
      respond({ status: 0, body: encodeNumbers(id, snapshot.totalBytes) });
    });
  }

  #obstacle(from: bigint, indexMin: number): string | null {
    const { database, corruption, membership, alarms, memberId } = this.#parts;
    if (corruption.report() !== null) return CORRUPT_TOO;
    if (corruption.rejection !== null) return "it has missed a restore";
    if (membership.member(from) === undefined) return "it does not know this member";
    const isAccused = alarms
      .list()
      .some((alarm) => alarm.type === AlarmType.CORRUPT && [0n, memberId].includes(alarm.memberId));
    if (isAccused) return "a CORRUPT alarm is active for it";
    return database.appliedIndex() < indexMin ? `it has not applied entry ${indexMin} yet` : null;
  }

  #read(from: bigint, numbers: readonly number[] | null): PeerAnswer {
    const copy = this.#copies.get(from);
    if (copy === undefined || numbers?.[0] !== copy.id || numbers[1] !== copy.offset) {
      return rejection("it has no database transfer in progress at this offset");
    }
    const body = new Uint8Array(Math.min(CHUNK_BYTES, copy.snapshot.remainingBytes));
    try {
      copy.offset += copy.snapshot.read(body);
    } catch (error) {
      this.#close(from);
      return rejection(this.#parts.corruption.errorOf(error).message);
    }
    if (copy.snapshot.remainingBytes === 0) this.#close(from);
    else this.#keepOpen(from);
    return { status: 0, body };
  }

  #keepOpen(member: bigint): void {
    const copy = this.#copies.get(member);
    if (copy === undefined) return;
    copy.timer.cancel();
    copy.timer = this.#closeLater(member);
  }

  #closeLater(member: bigint): Timer {
    return this.#parts.clock.setTimer(IDLE_MS, () => this.#close(member));
  }

  #close(member: bigint): void {
    const copy = this.#copies.get(member);
    this.#copies.delete(member);
    copy?.timer.cancel();
    copy?.snapshot.close();
  }
}

/** Handles the requests to a member that could not open its database. A peer would otherwise wait for its timeout. */
export function rejectRepairs(
  _from: bigint,
  name: string,
  _body: Uint8Array,
  respond: Respond,
): void {
  if (name === OPEN_REQUEST) respond(rejection(CORRUPT_TOO));
}

function rejection(reason: string): PeerAnswer {
  return { status: STATUS_REJECTED, body: utf8(reason) };
}
