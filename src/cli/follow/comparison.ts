/**
 * Compares the data of a follower with etcd, in two ways:
 * - Revisions: after the same log entry, both must have the same revisions of keys and of users.
 *   Otherwise one side refused a change that the other accepted, and the two stay different for good.
 * - Hashes: at the same revision and after the same compaction, the hashes of keys and history must be
 *   equal. An etcd member blocks writes while it computes a hash, so the leader is asked only if there
 *   is no other member.
 */
import { EtcdError, type HashKVResponse, type StatusResponse } from "../../api/index.ts";
import { type Clock, pause } from "../../io/index.ts";
import type { KeyValueHash } from "../../mvcc/index.ts";
import type { MemberEdge } from "../../server/index.ts";
import type { SourceCluster } from "./source-cluster.ts";

/** Hashing a large store takes a long time. */
const HASH_TIMEOUT_MS = 120_000;
/**
 * etcd's hash may change briefly while a compaction runs, so stores count as different only after
 * this number of attempts.
 */
const ATTEMPTS = 10;
const RETRY_MS = 500;
/**
 * Longest wait for an entry that etcd has applied. It arrives soon unless the connection is lost.
 */
const ENTRY_WAIT_MS = 5000;
const ENTRY_POLL_MS = 5;

/**
 * Key range of all keys. etcd's hash of a revision without living keys depends on the progress of a
 * compaction (docs/reference/divergence.md), so such revisions are compared by
 * their number of keys.
 */
const ZERO = Uint8Array.of(0);
const ALL_KEYS = { key: ZERO, range_end: ZERO, count_only: true };

export interface Comparison {
  /** The compared revision. */
  readonly revision: number;
  readonly isEqual: boolean;
  /** Result as a sentence. */
  readonly text: string;
}

export interface ComparisonParts {
  readonly source: SourceCluster;
  readonly member: MemberEdge;
  readonly clock: Clock;
  /** Selects a single endpoint, in rotation. All endpoints are compared when absent. */
  readonly turn?: number;
}

/**
 * Compares the stores. Throws EtcdError when an endpoint does not answer, or when compactions
 * prevent every attempt.
 */
export async function compare(parts: ComparisonParts): Promise<Comparison> {
  let last: Comparison | null = null;
  let forks = 0;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    if (attempt > 0) await pause(parts.clock, RETRY_MS);
    const fork = (await findFork(parts)) ?? (await findForkOfUsers(parts));
    if (fork !== null) {
      // etcd reads revision and log entry separately, so a single mismatch may be an accident.
      if (++forks > 1) return fork;
      continue;
    }
    const found = await compareHashes(parts);
    if (found === null) continue;
    if (found.isEqual) return found;
    last = found;
  }
  if (last !== null) return last;
  throw new EtcdError(
    14,
    "the hashes could not be compared, because etcd and this member " +
      "were at different compaction revisions; try again",
  );
}

/** Range of log entries after which a member has the same revision. */
interface Stretch {
  readonly from: number;
  readonly to: number;
  readonly revision: number;
}

/**
 * Looks for an endpoint whose revision differs from this member's after the same log entry. Returns
 * null if there is none. While clients write, no common entry is found, and only the hashes are
 * compared.
 */
async function findFork({ source, member, clock }: ComparisonParts): Promise<Comparison | null> {
  const { stateMachine, store } = member.state;
  const askAll = (): Promise<StatusResponse[]> =>
    Promise.all(source.endpoints.map((endpoint) => source.statusOf(endpoint)));
  const revision = store.revision();
  const from = stateMachine.appliedIndex();
  const before = await askAll();
  const newest = Math.max(...before.map(({ raftAppliedIndex }) => raftAppliedIndex));
  await waitForEntry(clock, () => stateMachine.appliedIndex() >= newest);
  const here = { from, to: stateMachine.appliedIndex(), revision };
  if (store.revision() !== revision) return null;
  const after = await askAll();
  const forked: string[] = [];
  for (const [i, endpoint] of source.endpoints.entries()) {
    const there = stretchOf(before[i]!, after[i]!);
    if (there === null || there.revision === revision) continue;
    const entry = Math.max(here.from, there.from);
    if (entry > Math.min(here.to, there.to)) continue;
    forked.push(`${endpoint} is at revision ${there.revision} after log entry ${entry}`);
  }
  if (forked.length === 0) return null;
  return {
    revision,
    isEqual: false,
    text: `forked: ${forked.join(", ")}, but this member is at revision ${revision}`,
  };
}

/** Returns null when users and roles have changed equally often here and in etcd. */
export async function findForkOfUsers(parts: ComparisonParts): Promise<Comparison | null> {
  const { source, member, clock } = parts;
  const { auth, store } = member.state;
  const before = await source.usersRevision();
  await waitForEntry(clock, () => auth.revision() >= before);
  const here = auth.revision();
  const after = await source.usersRevision();
  if (before <= here && here <= after) return null;
  return {
    revision: store.revision(),
    isEqual: false,
    text: `forked: the auth revision is ${after} in etcd, but ${here} on this member`,
  };
}

async function waitForEntry(clock: Clock, isHere: () => boolean): Promise<void> {
  const untilMs = clock.monotonicMs() + ENTRY_WAIT_MS;
  while (!isHere() && clock.monotonicMs() < untilMs) await pause(clock, ENTRY_POLL_MS);
}

/** Returns null when the member's revision changed between the two answers. */
function stretchOf(before: StatusResponse, after: StatusResponse): Stretch | null {
  const revision = before.header?.revision ?? 0;
  if (after.header?.revision !== revision) return null;
  return { from: before.raftAppliedIndex, to: after.raftAppliedIndex, revision };
}

async function compareHashes({
  source,
  member,
  turn,
}: ComparisonParts): Promise<Comparison | null> {
  const statuses = await Promise.all(source.endpoints.map((endpoint) => source.statusOf(endpoint)));
  const revisions = statuses.map(({ header }) => header?.revision ?? 0);
  const others = source.endpoints.filter((_, i) => {
    const { header, leader } = statuses[i]!;
    return header?.member_id !== leader;
  });
  const asked = others.length === 0 ? source.endpoints : others;
  const endpoints = turn === undefined ? asked : [asked[turn % asked.length]!];
  const revision = Math.min(member.state.store.revision(), ...revisions);
  const computing = new Promise<KeyValueHash | string>((done) => member.hash(revision, done));
  const differing: string[] = [];
  let hash = 0;
  for (const endpoint of endpoints) {
    const ask = (at: number) =>
      source.request(endpoint, ({ maintenance }) =>
        maintenance.hashKV({ revision: at }, { timeoutMs: HASH_TIMEOUT_MS }),
      );
    let there = await ask(revision);
    const here = await computing;
    if (typeof here === "string") return null;
    hash = here.hash;
    const ownFor = ({ compact_revision: compacted }: HashKVResponse): KeyValueHash | undefined =>
      [here, ...member.state.store.compactionHashes()].find(
        (each) => each.hashRevision === revision && each.compactRevision === compacted,
      );
    let own = ownFor(there);
    if (own === undefined) {
      // For the revision of a compaction, etcd returns the hash from before it, which only members
      // that ran this compaction know. Asked for revision 0, the newest one, etcd computes a fresh
      // hash.
      there = await ask(0);
      if (there.header?.revision === revision) own = ownFor(there);
    }
    if (own === undefined) return null;
    if (there.hash === own.hash) continue;
    const { count } = await source.request(endpoint, ({ kv }) =>
      kv.range({ ...ALL_KEYS, revision }),
    );
    const isEmpty = count === 0 && member.state.store.count(ZERO, ZERO, revision) === 0;
    if (!isEmpty) differing.push(endpoint);
  }
  const text =
    differing.length === 0
      ? `equal at revision ${revision}, with the hash ${hash}`
      : `different at revision ${revision} from ${differing.join(", ")}`;
  return { revision, isEqual: differing.length === 0, text };
}
