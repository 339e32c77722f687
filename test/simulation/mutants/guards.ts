/**
 * Guards of cairn itself, each taken away by a few exact edits: places that no incident of etcd covers, where the
 * simulator was or could be the only one to notice.
 */

import { slowMutants } from "../slow/mutants.ts";
import { featureMutants } from "./feature-mutants.ts";
import type { Incident } from "./incidents.ts";
import { regressions } from "./regressions.ts";
import { REJECT_PUTS, rejections } from "./rejections.ts";

const RAFT_SIMULATOR = {
  file: "src/raft/random-cluster.test.ts",
  name: "random clusters keep every promise",
};

const FAILOVER_TESTS = "test/simulation/scenarios/failover.test.ts";
const LEADER_KILLS = {
  file: "test/simulation/scenarios/leader-kills.test.ts",
  name: "no write through a follower fails",
};

export const guards: readonly Incident[] = [
  {
    number: 101,
    name: "a log that a killed process left in memory counts as durable",
    focus: "restarts",
    edits: [
      {
        file: "wal/recovery.ts",
        from: "if (!cleanlyClosed) makeLogDurable(disk, directory, chain);",
        to: "",
      },
    ],
  },
  {
    number: 102,
    name: "a leader that was stopped reads by its lease before its ticks are delivered",
    focus: "leaseReads",
    edits: [
      {
        file: "server/replication/reads.ts",
        from: "if (catchUp !== null) catchUp();",
        to: "void catchUp;",
      },
    ],
  },
  {
    number: 103,
    name: "a leader renews leases without knowing that it still leads",
    test: {
      file: "src/server/lease/member-leases.test.ts",
      name: "a leader that a majority has not confirmed lately asks",
    },
    edits: [
      {
        file: "server/lease/leadership-check.ts",
        from: "if (!node.isLeader() || reads.isFenced(arrivedMs)) return false;",
        to: "if (node.isLeader()) return true;",
      },
    ],
  },
  {
    number: 105,
    name: "keys are not bound to their leases again after a received snapshot",
    focus: "lagging",
    edits: [
      {
        file: "server/snapshots/state-replacement.ts",
        from: "(key, id) => this.leases.attach(key, id)",
        to: "() => {}",
      },
    ],
  },
  {
    number: 106,
    name: "members are not read again after a received snapshot",
    focus: "lagging",
    edits: [
      { file: "server/snapshots/state-replacement.ts", from: "membership.reload();", to: "" },
    ],
  },
  {
    number: 107,
    name: "an append is answered before it is durable",
    focus: "restarts",
    edits: [
      {
        file: "raft/follower.ts",
        from: `core.hold({ kind: "append-accepted", from, to, term, index: last });`,
        to: `core.send({ kind: "append-accepted", from, to, term, index: last });`,
      },
    ],
  },
  {
    number: 108,
    name: "a lease for reads lasts three ticks too long",
    focus: "leaseReads",
    edits: [
      {
        file: "raft/leader.ts",
        from: "/ (1 + clockDriftMax)) - 1;",
        to: "/ (1 + clockDriftMax)) + 2;",
      },
    ],
  },
  {
    number: 109,
    name: "a new leader reads before it committed in its term",
    focus: "leaseReads",
    edits: [
      {
        file: "raft/leader.ts",
        from: "if (!reads.hasWaiting() || core.log.commit < leader.termStartIndex) return;",
        to: "if (!reads.hasWaiting()) return;",
      },
    ],
  },
  {
    number: 110,
    name: "whether a compaction lies in the future is decided by a member that lags",
    focus: "lagging",
    edits: [
      {
        file: "server/kv/member-kv.ts",
        from: "const waiter = request.physical",
        to: `if (request.revision > store.revision()) {
      call.fail(errFutureRev);
      return;
    }
    const waiter = request.physical`,
      },
      {
        file: "server/kv/member-kv.ts",
        from: "  errCompacted,",
        to: "  errCompacted,\n  errFutureRev,",
      },
    ],
  },
  {
    number: 111,
    name: "a hash that is wanted while another one is told begins twice",
    focus: "single",
    edits: [
      {
        file: "server/corruption/member-hashes.ts",
        from: `this.#begin();
    for (const waiting of job.waiting) waiting(result);`,
        to: `for (const waiting of job.waiting) waiting(result);
    this.#begin();`,
      },
    ],
  },
  {
    number: 112,
    name: "a watch goes on after its user lost the permission",
    focus: "users",
    edits: [
      {
        file: "server/watch/watch-session.ts",
        from: "this.#sender.cancel(watcher.id, statusText(denied));",
        to: "void denied;",
      },
    ],
  },
  {
    number: 113,
    name: "a put is applied whoever proposed it",
    focus: "users",
    edits: [
      {
        file: "state/machine/state-machine.ts",
        from: "const refused = refuse(auth, command, () => putNeed(request, lessor));",
        to: "const refused = null;",
      },
    ],
  },
  {
    number: 114,
    name: "a read is decided by the permissions of before it waited",
    focus: "users",
    edits: [
      {
        file: "server/kv/member-kv.ts",
        from: `    keepRange(request);
    this.#awaitRead(request, call, () => this.#serveRange(request, call));`,
        to: `    keepRange(request);
    if (this.#refuses(call, () => rangeNeed(request))) return;
    request.isAllowed = true;
    this.#awaitRead(request, call, () => this.#serveRange(request, call));`,
      },
      {
        file: "server/kv/member-kv.ts",
        from: `if (this.#refuses(call, () => rangeNeed(request))) return;
    counters.ranges++;`,
        to: `if (!request.isAllowed && this.#refuses(call, () => rangeNeed(request))) return;
    counters.ranges++;`,
      },
    ],
  },
  {
    number: 115,
    name: "a password that was right once counts after another one was set",
    focus: "users",
    edits: [
      {
        file: "server/auth/passwords.ts",
        from: "known?.digest === digest && known.passwordHash === passwordHash",
        to: "known?.digest === digest",
      },
      {
        file: "server/auth/passwords.ts",
        from: "digest.update(utf8(passwordHash));",
        to: "",
      },
    ],
  },
  {
    number: 116,
    name: "a write is acknowledged before it is archived",
    focus: "archive",
    edits: [
      {
        file: "archive/writer/fence.ts",
        from: "if (committed > archived) schedule.wake();",
        to: "if (committed > archived) return committed;",
      },
    ],
  },
  {
    number: 117,
    name: "an instance replaces the objects of its successor",
    focus: "archive",
    edits: [
      {
        file: "archive/timeline/timeline-end.ts",
        from: "const isCreated = await archive.store.create(name, bytes);",
        to: `await archive.store.remove(name);
  const isCreated = (await archive.store.create(name, bytes)) || true;`,
      },
    ],
  },
  {
    number: 118,
    name: "a newer term frees a follower from the leader's lease",
    test: {
      file: "src/raft/read-index.test.ts",
      name: "a newer term heard by chance does not end the promise",
    },
    edits: [
      {
        file: "raft/raft-core.ts",
        from: `if (readMode !== "lease" || this.leaderHeardTick === 0) return false;`,
        to: "if (readMode !== undefined) return false;",
      },
    ],
  },
  {
    number: 119,
    name: "a vote in the member's own term ignores the leader's lease",
    test: {
      file: "src/raft/read-index.test.ts",
      name: "a member that has entered the candidate's term does not vote during the lease",
    },
    edits: [{ file: "raft/raft-core.ts", from: "(isFree && !isBound)", to: "isFree" }],
  },
  {
    number: 120,
    name: "a member that restarts in term 0 forgets the lease that it granted",
    test: {
      file: "src/raft/read-index.test.ts",
      name: "a member keeps a promise that it made before its first term was durable",
    },
    edits: [
      {
        file: "raft/raft-core.ts",
        from: "this.term > 0 || !this.isSoleVoter()",
        to: "this.term > 0",
      },
    ],
  },
  {
    number: 121,
    name: "a leader keeps its lease during a transfer",
    focus: "leaseReads",
    rule: "stale-lease",
    edits: [{ file: "raft/replication.ts", from: "leader.isLeaseForfeited = true;", to: "" }],
  },
  {
    number: 122,
    name: "a lease lasts for two election timeouts",
    test: RAFT_SIMULATOR,
    rule: "stale lease",
    edits: [
      {
        file: "raft/leader.ts",
        from: "/ (1 + clockDriftMax)) - 1;",
        to: "/ (1 + clockDriftMax)) + 12;",
      },
    ],
  },
  {
    number: 123,
    name: "a leader rejects every proposal",
    test: RAFT_SIMULATOR,
    rule: "no agreement",
    edits: [
      {
        file: "raft/leader.ts",
        from: "if (core.isFull && kind !== ENTRY_MEMBERSHIP)",
        to: "if (kind !== ENTRY_MEMBERSHIP)",
      },
    ],
  },
  {
    number: 124,
    name: "a leader confirms no read",
    test: RAFT_SIMULATOR,
    rule: "no agreement",
    edits: [{ file: "raft/leader.ts", from: "  flushReads(core, leader);\n", to: "" }],
  },
  {
    number: 125,
    name: "a single member rejects every write",
    test: {
      file: "test/simulation/scenarios/member-crash.test.ts",
      name: "loses no acknowledged write when the power goes",
    },
    edits: [REJECT_PUTS],
  },
  {
    number: 126,
    name: "a forwarded proposal is appended in any term",
    focus: "failover",
    rule: "applied-twice",
    edits: [
      {
        file: "raft/raft-core.ts",
        from: `return message.term === this.term && this.role.kind === "leader"`,
        to: "return true",
      },
    ],
  },
  {
    number: 127,
    name: "a stranded proposal loses its term",
    test: { file: FAILOVER_TESTS, name: "reaches the leader during a transfer" },
    edits: [
      { file: "raft/leader.ts", from: "strand(proposal, message.term)", to: "strand(proposal)" },
    ],
  },
  {
    number: 128,
    name: "a proposal that a snapshot may contain is proposed again",
    test: { file: FAILOVER_TESTS, name: "that a received snapshot contains" },
    edits: [
      {
        file: "server/replication/raft-loop.ts",
        from: "this.#options.forwarded.forget();",
        to: "",
      },
    ],
  },
  {
    number: 130,
    name: "a proposal is made again before an entry of a later term is applied",
    focus: "failover",
    rule: "applied-twice",
    edits: [
      {
        file: "server/requests/forwarded-commands.ts",
        from: "if (!this.hasEarlierThan(database.appliedTerm())) return [];",
        to: "",
      },
    ],
  },
  {
    number: 131,
    name: "a repeated write finds no record",
    rule: "repeat-differs",
    edits: [
      {
        file: "state/machine/state-machine.ts",
        from: "idempotency.find(command.idempotency);",
        to: "null;",
      },
    ],
  },
  {
    number: 132,
    name: "a frozen member's write is applied after its record has expired",
    test: { file: FAILOVER_TESTS, name: "after its key's record has expired" },
    edits: [
      {
        file: "state/machine/state-machine.ts",
        from: "idempotency.isOverdue(command.idempotency)",
        to: "false",
      },
    ],
  },
  {
    number: 133,
    name: "a lost proposal fails instead of being made again",
    test: LEADER_KILLS,
    rule: "write-failed",
    edits: [
      { file: "server/requests/forwarded-commands.ts", from: "if (isAborted)", to: "if (true)" },
    ],
  },
  {
    number: 134,
    name: "the outcome of a transaction is not recorded",
    test: LEADER_KILLS,
    rule: "wrong-count",
    edits: [
      {
        file: "state/machine/recorded-outcome.ts",
        from: "if (kind === CommandKind.txn) addTxn(outcome, response);",
        to: "if (kind === CommandKind.txn) return null;",
      },
    ],
  },
  ...rejections,
  ...regressions,
  ...featureMutants,
  ...slowMutants,
];
