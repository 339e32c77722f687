/**
 * Tells the other members how much room this one has on its disks, and keeps what they report. A member without a
 * recent report counts as having room: it has plenty, or it runs a release that sends none.
 */
import type { Clock } from "../../io/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { PeerRequests } from "../requests/peer-requests.ts";

/** What a member can do for a growing write, from worst to best. The numbers are sent to peers. */
export const DiskState = { full: 0, needsCompaction: 1, freeing: 2, hasRoom: 3 } as const;

export interface DiskReport {
  readonly state: number;
  readonly roomBytes: number;
  readonly revision: number;
  readonly compactRevision: number;
}

export interface ReceivedReport extends DiskReport {
  readonly receivedMs: number;
  /** What this member had written to its own log by then. */
  readonly writtenBytes: number;
}

export interface PeerDisksParts {
  readonly transport: Pick<PeerTransport, "request">;
  readonly peerRequests: PeerRequests;
  readonly clock: Clock;
  readonly wal: { readonly writtenBytes: number };
  readonly connectedPeers: () => readonly bigint[];
}

/** With this much room, the limits on pending proposals keep them from filling the disk. */
export const AMPLE_ROOM_BYTES: number = 2 ** 30;
const REQUEST = "disk-space";
const REPORT_BYTES = 25;
const REPORT_AGE_MS_MAX = 10_000;

export class PeerDisks {
  readonly #parts: PeerDisksParts;
  readonly #reports = new Map<bigint, ReceivedReport>();
  /** The peers that have not responded to the latest request yet. */
  readonly #busy = new Set<bigint>();
  #body = new Uint8Array(0);
  #wasAmple = true;

  constructor(parts: PeerDisksParts) {
    this.#parts = parts;
    parts.peerRequests.register(REQUEST, (from, body, respond) => {
      const isValid = body.length >= REPORT_BYTES;
      if (isValid) this.#receive(from, new DataView(body.buffer, body.byteOffset));
      respond({ status: isValid ? 200 : 400, body: new Uint8Array(0) });
    });
  }

  get hasReports(): boolean {
    return this.#reports.size > 0;
  }

  reportOf(member: bigint): ReceivedReport | undefined {
    return this.#reports.get(member);
  }

  /** Called when a member has connected, because it may have restarted on a larger disk. */
  forget(member: bigint): void {
    this.#reports.delete(member);
  }

  /** Sends this member's report unless it has plenty of room, and drops outdated ones. Called about once a second. */
  announce({ state, roomBytes, revision, compactRevision }: DiskReport): void {
    const { clock, connectedPeers } = this.#parts;
    for (const [member, { receivedMs }] of this.#reports) {
      if (clock.monotonicMs() - receivedMs > REPORT_AGE_MS_MAX) this.forget(member);
    }
    const isAmple = roomBytes >= AMPLE_ROOM_BYTES;
    if (isAmple && this.#wasAmple) return;
    this.#wasAmple = isAmple;
    this.#body = new Uint8Array(REPORT_BYTES);
    const view = new DataView(this.#body.buffer);
    view.setUint8(0, state);
    view.setFloat64(1, roomBytes);
    view.setFloat64(9, revision);
    view.setFloat64(17, compactRevision);
    for (const member of connectedPeers()) if (!this.#busy.has(member)) this.#send(member);
  }

  #send(member: bigint): void {
    const body = this.#body;
    this.#busy.add(member);
    this.#parts.transport.request(member, REQUEST, body, REPORT_AGE_MS_MAX / 4, (answer) => {
      this.#busy.delete(member);
      if (answer !== null && body !== this.#body) this.#send(member);
    });
  }

  #receive(from: bigint, view: DataView): void {
    const { clock, wal } = this.#parts;
    this.#reports.set(from, {
      state: view.getUint8(0),
      roomBytes: view.getFloat64(1),
      revision: view.getFloat64(9),
      compactRevision: view.getFloat64(17),
      receivedMs: clock.monotonicMs(),
      writtenBytes: wal.writtenBytes,
    });
  }
}
