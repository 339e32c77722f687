/**
 * Members of a cluster for tests of the lease service. Their lessors are real, their raft is
 * simulated, and they can send each other requests.
 */

import {
  decodeLeaseKeepAliveRequest,
  decodeLeaseTimeToLiveRequest,
  type EtcdError,
  encoded,
  encodeLeaseKeepAliveRequest,
  encodeLeaseTimeToLiveRequest,
  type LeaseKeepAliveRequest,
  type LeaseKeepAliveResponseInit,
  type LeaseTimeToLiveResponseInit,
  ProtoWriter,
  type RequestStream,
} from "../../../api/index.ts";
import { openTestDatabase } from "../../../database/testing/open-test-database.ts";
import { Background } from "../../../io/index.ts";
import { SimClock } from "../../../io/testing/sim-clock.ts";
import type { PeerAnswer } from "../../../peer/index.ts";
import { Lessor } from "../../../state/lease/index.ts";
import { encodeCommand } from "../../../state/machine/index.ts";
import type { ReadWaiter } from "../../replication/reads.ts";
import { PeerRequests } from "../../requests/peer-requests.ts";
import { FakeNode } from "../../testing/fake-node.ts";
import { OPEN_ACCESS, RecordingProposer } from "../../testing/stand-ins.ts";
import { newTestCall, TestStream } from "../../testing/test-call.ts";
import { LeaseExpiry } from "../lease-expiry.ts";
import { type LeaseServiceParts, MemberLeases } from "../member-leases.ts";

/** A stream of requests that keeps those that arrive while it is paused. */
export class Renewals {
  #listener: (request: LeaseKeepAliveRequest) => void = () => {};
  #onEnd = (): void => {};
  #waiting: LeaseKeepAliveRequest[] = [];
  paused = false;
  onMessage(listener: (request: LeaseKeepAliveRequest) => void): void {
    this.#listener = listener;
  }
  onEnd(listener: () => void): void {
    this.#onEnd = listener;
  }
  pause(): void {
    this.paused = true;
  }
  resume(): void {
    this.paused = false;
    while (!this.paused && this.#waiting.length > 0) this.#listener(this.#waiting.shift()!);
  }
  send(ID: bigint): void {
    const writer = new ProtoWriter();
    encodeLeaseKeepAliveRequest(writer, { ID });
    this.#waiting.push(decodeLeaseKeepAliveRequest(writer.finish()));
    if (!this.paused) this.resume();
  }
  end(): void {
    this.#onEnd();
  }
}

/** Members whose requests to each other arrive at once, unless one is disconnected. */
export class Members {
  readonly clock = new SimClock();
  readonly byId = new Map<bigint, OneMember>();
  readonly cut = new Set<bigint>();
  requestCount = 0;

  add(id: bigint): OneMember {
    const member = new OneMember(id, this);
    this.byId.set(id, member);
    return member;
  }

  lead(term: number, leader: bigint): void {
    for (const { node } of this.byId.values()) node.become(term, leader);
  }
}

export class OneMember {
  readonly node: FakeNode;
  readonly lessor = new Lessor(openTestDatabase(), { ttlSecondsMin: 2 });
  readonly proposer = new RecordingProposer();
  readonly requests = new PeerRequests();
  readonly expiry: LeaseExpiry;
  readonly server: MemberLeases;
  /** Waiting linearizable reads; null answers reads at once. */
  waitingReads: ReadWaiter[] | null = null;
  readsReady = true;
  /** Confirms the leadership at once, even while reads wait. */
  confirmsAtOnce = false;
  isAuthOn = false;
  applied = 0;
  grantLimit = Infinity;
  readonly #commands = new Map<number, Uint8Array>();

  constructor(id: bigint, members: Members) {
    this.node = new FakeNode(id);
    this.node.commandAt = (index) => this.#commands.get(index);
    const { clock } = members;
    const { lessor, node } = this;
    const parts = {
      lessor,
      node,
      clock,
      background: new Background(clock),
      memory: { refuseAnswer: () => null },
      proposer: this.proposer.asProposer,
      appliedIndex: () => this.applied,
      grantLimit: () => this.grantLimit,
      electionTimeoutMs: 1000,
      access: OPEN_ACCESS,
    };
    this.expiry = new LeaseExpiry({ ...parts, checkpoints: true, isAuthOn: () => this.isAuthOn });
    const reads: LeaseServiceParts["reads"] = {
      isLeadershipKnown: () => this.readsReady,
      isFenced: () => false,
      confirm: (done) => (this.confirmsAtOnce ? done(null) : reads.wait(done)),
      wait: (done) => {
        if (this.waitingReads === null) done(null);
        else this.waitingReads.push(done);
      },
    };
    const transport = this.#transport(members);
    this.server = new MemberLeases({
      ...parts,
      reads,
      transport,
      expiry: this.expiry,
      timeoutMs: 7000,
      store: { revision: () => 1 },
      headers: { header: (revision: number) => ({ revision }) },
    } as unknown as LeaseServiceParts);
    this.server.registerPeerRequests(this.requests);
  }

  #transport(members: Members): LeaseServiceParts["transport"] {
    const { clock } = members;
    return {
      request: (to, name, body, timeoutMs, done) => {
        members.requestCount++;
        const answer = (result: PeerAnswer | null) => clock.setTimer(1, () => done(result));
        const target = members.byId.get(to);
        if (target === undefined || members.cut.has(to))
          clock.setTimer(timeoutMs, () => done(null));
        else target.requests.handle(this.node.memberId, name, body, answer);
      },
    };
  }

  /** Adds a committed command to this member's log, without applying it. */
  commit<Request>(
    kind: number,
    encode: (writer: ProtoWriter, request: Request) => void,
    request: Request,
  ): void {
    this.node.committed = ++this.node.last;
    this.#commands.set(this.node.last, encodeCommand(kind, 0, 0, "", 0, encoded(encode, request)));
  }

  /** Adds a client's command to this member's log, without committing it. */
  appendOfClient<Request>(
    kind: number,
    encode: (writer: ProtoWriter, request: Request) => void,
    request: Request,
  ): void {
    const data = encodeCommand(kind, 1, 1, "", 0, encoded(encode, request));
    this.#commands.set(++this.node.last, data);
  }

  finishReads(problem: EtcdError | null): void {
    for (const done of this.waitingReads?.splice(0) ?? []) done(problem);
  }

  openStream() {
    const requests = new Renewals();
    const stream = new TestStream<LeaseKeepAliveResponseInit>(Infinity);
    this.server.leaseKeepAlive(requests as unknown as RequestStream<LeaseKeepAliveRequest>, stream);
    const answers = () => stream.messages.map(({ ID, TTL }) => `${ID}: ${TTL}`);
    return { requests, stream, answers };
  }

  timeToLive(ID: bigint, keys = false) {
    const writer = new ProtoWriter();
    encodeLeaseTimeToLiveRequest(writer, { ID, keys });
    const call = newTestCall<LeaseTimeToLiveResponseInit>();
    this.server.leaseTimeToLive(decodeLeaseTimeToLiveRequest(writer.finish()), call);
    return call;
  }
}

export function threeMembers() {
  const members = new Members();
  const [one, two, three] = [members.add(1n), members.add(2n), members.add(3n)];
  const grant = (id: bigint, seconds: number) => {
    for (const { lessor, expiry } of members.byId.values()) {
      lessor.grant(id, seconds);
      expiry.wake();
    }
  };
  const revoke = (id: bigint) => {
    for (const { lessor, server } of members.byId.values()) {
      lessor.beginRevoke(id);
      server.onApplied();
    }
  };
  return { members, clock: members.clock, one, two, three, grant, revoke };
}
