// Tests the expiry of leases by the leader, with the real lessor.
import { expect, test } from "bun:test";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { Background } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { Lessor } from "../../state/lease/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { FakeNode } from "../testing/fake-node.ts";
import { RecordingProposer } from "../testing/stand-ins.ts";
import { LeaseExpiry } from "./lease-expiry.ts";

function setup(checkpoints = false) {
  const clock = new SimClock();
  const proposer = new RecordingProposer();
  const lessor = new Lessor(openTestDatabase(), { ttlSecondsMin: 2 });
  const node = new FakeNode();
  const applied = { index: 0 };
  const propose = proposer.proposeAsLeader.bind(proposer);
  proposer.proposeAsLeader = (kind, encode, request) => {
    const accepted = propose(kind, encode, request);
    if (accepted) node.last++;
    return accepted;
  };
  const expiry = new LeaseExpiry({
    lessor,
    node,
    clock,
    checkpoints,
    background: new Background(clock),
    isAuthOn: () => false,
    proposer: proposer.asProposer,
    appliedIndex: () => applied.index,
    electionTimeoutMs: 1000,
  });
  node.become(1, 1n);
  const grant = (id: bigint, ttlSeconds: number) => {
    lessor.grant(id, ttlSeconds);
    expiry.wake();
  };
  const revoked = () =>
    proposer.proposed
      .filter(({ kind }) => kind === CommandKind.leaseRevoke)
      .map(({ request }) => request.ID as bigint);
  return { clock, proposer, lessor, node, applied, expiry, grant, revoked };
}

test("LeaseExpiry revokes a lease never before its time, and half a second after it at most", () => {
  const { clock, grant, revoked } = setup();
  grant(1n, 5);
  clock.advance(333);
  grant(2n, 5);
  clock.advance(4999 - 333);
  expect(revoked()).toEqual([]);
  clock.advance(333);
  expect(revoked()).toEqual([1n]);
  clock.advance(501);
  expect(revoked()).toEqual([1n, 2n]);
});

test("LeaseExpiry leaves a renewed lease alone until its new time", () => {
  const { clock, lessor, grant, revoked } = setup();
  grant(1n, 5);
  clock.advance(4900);
  lessor.renew(1n);
  clock.advance(4999);
  expect(revoked()).toEqual([]);
  clock.advance(501);
  expect(revoked()).toEqual([1n]);
});

test("a revocation names the deadline that has passed, so that it spares a lease that was extended since", () => {
  const { clock, lessor, proposer, expiry } = setup();
  const startMs = clock.wallMs();
  lessor.setTtl(1n, 2000, startMs);
  expiry.wake();
  clock.advance(6000);
  expect(proposer.proposed).toMatchObject([
    { kind: CommandKind.leaseRevoke, request: { ID: 1n, deadline_ms: startMs + 2000 } },
  ]);
});

test("LeaseExpiry revokes a burst in bounded groups", () => {
  const { clock, proposer, expiry, grant, revoked } = setup();
  for (let id = 1n; id <= 1200n; id++) grant(id, 5);
  const groups: number[] = [];
  for (let i = 0; i < 16; i++) {
    const before = proposer.proposed.length;
    clock.advance(500);
    if (proposer.proposed.length > before) groups.push(proposer.proposed.length - before);
  }
  expect(groups).toEqual([500, 500, 200]);
  expect(new Set(revoked()).size).toBe(1200);
  expect(expiry.expiredCount).toBe(1200);
});

test("LeaseExpiry asks again only for what was refused, here or by the state machine", () => {
  const { clock, lessor, proposer, node, applied, grant, revoked } = setup();
  grant(1n, 5);
  proposer.refuses = true;
  clock.advance(6000);
  expect(revoked()).toEqual([]);
  proposer.refuses = false;
  clock.advance(501);
  expect(revoked()).toEqual([1n]);
  // The revocation is logged but not applied. A second one could hit a lease that was granted again
  // under the same id.
  clock.advance(60_000);
  expect(revoked()).toEqual([1n]);
  applied.index = node.last;
  clock.advance(7501);
  expect(revoked()).toEqual([1n, 1n]);
  lessor.beginRevoke(1n);
  clock.advance(60_000);
  expect(revoked()).toEqual([1n, 1n]);
});

test("LeaseExpiry runs no timer without leases, without leading, and after a stop", () => {
  const { clock, node, expiry, grant } = setup();
  expiry.wake();
  const idle = () => !clock.runNext(clock.monotonicMs() + 10_000);
  expect(idle()).toBe(true);
  grant(1n, 600);
  expect(idle()).toBe(false);
  node.become(2, 2n);
  while (!idle());
  expiry.wake();
  expect(idle()).toBe(true);
  node.become(3, 1n);
  expiry.wake();
  expiry.stop();
  expiry.wake();
  expect(idle()).toBe(true);
});

test("LeaseExpiry: every new leader gives leases their whole time and an election timeout", () => {
  const { clock, node, expiry, grant, revoked } = setup();
  grant(1n, 5);
  clock.advance(4000);
  node.become(2, 2n);
  expect(expiry.leadingTerm()).toBe(0);
  clock.advance(60_000);
  expect(revoked()).toEqual([]);
  // The member leads by raft's rules, but its state is not complete yet.
  node.become(3, 1n, false);
  expect(expiry.leadingTerm()).toBe(0);
  clock.advance(60_000);
  expect(revoked()).toEqual([]);
  node.tell();
  expect(expiry.leadingTerm()).toBe(3);
  clock.advance(5999);
  expect(revoked()).toEqual([]);
  clock.advance(501);
  expect(revoked()).toEqual([1n]);
});

test("LeaseExpiry revokes nothing in a term in which its times did not begin (etcd#15247)", () => {
  const { clock, node, expiry, grant, revoked } = setup();
  grant(1n, 5);
  // Raft lost and regained leadership without notifying anybody, so another leader may have renewed
  // the lease.
  node.learn(3, 1n);
  expect(expiry.leadingTerm()).toBe(0);
  clock.advance(60_000);
  expect(revoked()).toEqual([]);
  node.tell();
  clock.advance(5999);
  expect(revoked()).toEqual([]);
  clock.advance(501);
  expect(revoked()).toEqual([1n]);
});

test("LeaseExpiry replicates what long leases have left, every five minutes, if that is wanted", () => {
  for (const wanted of [true, false]) {
    const { clock, lessor, proposer, grant } = setup(wanted);
    const entries = () =>
      proposer.proposed
        .filter(({ kind }) => kind === CommandKind.leaseCheckpoint)
        .map(({ request }) => request.checkpoints);
    grant(1n, 1000);
    grant(2n, 300);
    grant(3n, 400);
    clock.advance(299_000);
    // A lease that was granted for a short time gets no checkpoint.
    lessor.renew(2n);
    grant(4n, 500);
    clock.advance(900);
    expect(entries()).toEqual([]);
    clock.advance(600);
    const first = [
      { ID: 1n, remaining_TTL: 700 },
      { ID: 3n, remaining_TTL: 100 },
      { ID: 4n, remaining_TTL: 499 },
    ];
    expect(entries()).toEqual(wanted ? [first] : []);
    clock.advance(298_000);
    expect(entries().length).toBe(wanted ? 1 : 0);
  }
});

test("LeaseExpiry puts at most 250 checkpoints into one entry", () => {
  const { clock, proposer, grant } = setup(true);
  for (let id = 1n; id <= 600n; id++) grant(id, 5000);
  clock.advance(301_000);
  const sizes = proposer.proposed.map(({ request }) => (request.checkpoints as unknown[]).length);
  expect(sizes).toEqual([250, 250, 100]);
});

test("a renewal that waited during a pause of the leader keeps its lease, and the others expire soon", () => {
  const { clock, lessor, grant, revoked } = setup();
  grant(1n, 30);
  grant(2n, 30);
  clock.stand(60_000);
  clock.advance(1500);
  expect(lessor.renew(1n)).toBeDefined();
  expect(revoked()).toEqual([]);
  clock.advance(1000);
  expect(revoked()).toEqual([2n]);
});

test("a leader that is short of CPU time does not stretch a lease", () => {
  const { clock, grant, revoked } = setup();
  grant(1n, 5);
  while (revoked().length === 0) {
    clock.stand(600);
    clock.advance(100);
  }
  expect(clock.monotonicMs()).toBeWithin(5000, 8000);
});

test("a suspended LeaseExpiry revokes nothing, but still saves the remaining times", () => {
  const { clock, grant, expiry, proposer } = setup();
  grant(1n, 2);
  grant(2n, 60);
  expiry.suspend();
  clock.advance(10_000);
  Array.from(expiry.checkpointAll(() => true));
  expect(proposer.proposed.map(({ kind }) => kind)).toEqual([CommandKind.leaseCheckpoint]);
});

test("the time for which the cluster was scaled to zero shortens leases only at the first election", () => {
  const { clock, lessor, node, expiry, grant } = setup();
  const remainingMs = () => lessor.get(1n).expiryMs - clock.monotonicMs();
  grant(1n, 60);
  expiry.elapsedMs = 40_000;
  node.become(2, 1n);
  expect(remainingMs()).toBe(21_000);
  lessor.renew(1n);
  node.become(3, 1n);
  expect(remainingMs()).toBe(61_000);
});

test("leases expire after a restore without another election", () => {
  const { clock, lessor, expiry, grant, revoked } = setup();
  grant(1n, 5);
  clock.advance(4000);
  // A lessor also forgets its expiry times when its leases are replaced.
  lessor.demote();
  expiry.onLeasesReplaced();
  clock.advance(5999);
  expect(revoked()).toEqual([]);
  clock.advance(501);
  expect(revoked()).toEqual([1n]);
});
