/**
 * Lets the leases of an embedded store run on between its members, and ends those that have expired before
 * the first call is served. A bucket has no file for this, but its stop record tells for how long it was closed.
 */
import { pause } from "../../io/index.ts";
import type { Member } from "../../server/index.ts";
import type { RunningMember } from "../running-member.ts";
import { LeaseExpiries } from "./lease-expiries.ts";

/** Minimum time that a program has to renew its leases after it has restarted the member. */
const GRACE_MS = 3000;
/** Maximum time by which this delays the start. */
const DELAY_MS_MAX = 10_000;
const POLL_MS = 1;

/** The member must be ready, and must not serve clients yet. */
export async function continueLeases(running: RunningMember, isRestart: boolean): Promise<void> {
  const { member } = running;
  const { state, node, parts, options } = member;
  const { clock } = options;
  const endMs = clock.monotonicMs() + DELAY_MS_MAX;
  const mayWait = (): boolean => !running.isStopping && clock.monotonicMs() < endMs;
  // A member can be ready a turn before its leases run.
  while (parts.leaseExpiry.leadingTerm() === 0) {
    if (!mayWait()) return;
    await pause(clock, POLL_MS);
  }
  if (running.isStopping) return;
  if (!options.isInMemory) {
    // This directory may be a copy, whose original kept renewing leases until the takeover.
    const mayBeStale = running.archive?.hasDisplacedOwner?.() === true;
    const expiries = restoreExpiries(member, isRestart, mayBeStale);
    running.onStopped = () => expiries.close();
  }
  while (state.lessor.count() > state.lessor.deadlineCount() && mayWait()) {
    if (!(await new Promise((done) => parts.leaseExpiry.revokeExpired(done)))) return;
    const index = node.lastIndex();
    while (state.stateMachine.appliedIndex() < index && mayWait()) await pause(clock, POLL_MS);
  }
}

function restoreExpiries(
  { state, node, options }: Member,
  isRestart: boolean,
  mayBeStale: boolean,
): LeaseExpiries {
  const { lessor } = state;
  const { clock, disk, dataDirectory } = options;
  const expiries = new LeaseExpiries({
    disk,
    clock,
    path: `${dataDirectory}/member/lease-expiries`,
    term: node.term(),
  });
  lessor.onStart = (id, ttlSeconds) => expiries.record(id, clock.wallMs() + ttlSeconds * 1000);
  lessor.whenRecorded = (done) => expiries.whenRecorded(done);
  const { onRevoke } = lessor;
  lessor.onRevoke = (id) => {
    expiries.forget(id);
    onRevoke(id);
  };
  if (lessor.count() === lessor.deadlineCount()) return expiries;
  const recorded = mayBeStale ? null : expiries.read();
  const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
  for (const { id, ttlSeconds, expiryMs, deadlineMs } of lessor.leases()) {
    if (deadlineMs > 0) continue;
    const expiresMs = recorded?.get(id);
    // The limit applies if the clock has been set back.
    const leftMs = Math.min(
      expiresMs === undefined ? expiryMs - nowMs : expiresMs - wallMs,
      ttlSeconds * 1000,
    );
    expiries.record(id, wallMs + leftMs);
    lessor.setExpiry(id, nowMs + Math.max(leftMs, isRestart ? GRACE_MS : -1));
  }
  return expiries;
}
