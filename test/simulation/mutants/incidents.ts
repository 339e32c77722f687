/**
 * Incidents 1 to 17 of etcd (what went wrong, in other words than its own), put into cairn one at a time as a few
 * exact edits. Where cairn has no counterpart of the place where it happened, the same root cause is put where it
 * could happen here; `transposed` says how. The simulator has to find each of them.
 */
import type { Edit } from "../../../src/io/testing/changed-source.ts";

export interface Incident {
  readonly number: number;
  readonly name: string;
  readonly transposed?: string;
  /** The kind of run that it needs; absent: any. */
  readonly focus?: string;
  /** The rule that the simulator must report first, or a text in the output of the test; absent: any. */
  readonly rule?: string;
  /** A test that must fail with the edits and pass without them. It is run instead of the simulator. */
  readonly test?: NamedTest;
  readonly edits: readonly Edit[];
}

export interface NamedTest {
  /** Path from the root of the repository. The test must run from source, not from the compiled executable. */
  readonly file: string;
  /** The name of the test, or a part of it, as it is written in the file. */
  readonly name: string;
}

export const incidents: readonly Incident[] = [
  {
    number: 1,
    name: "13766 a commit between the applied index and the effects of the entry",
    transposed: "the commit is made at that point now and then; here no other code runs in between",
    edits: [
      {
        file: "state/machine/state-machine.ts",
        from: "const reply = this.#applyCommand(entry, command);",
        to: `this.#parts.database.setApplied(entry.index, entry.term);
      if (entry.index % 7 === 0) this.#parts.database.commit();
      const reply = this.#applyCommand(entry, command);`,
      },
    ],
  },
  {
    number: 2,
    name: "14370 a single member answers before its own disk has the entry",
    edits: [
      {
        file: "server/replication/raft-loop.ts",
        from: "if (ready.mustSync) this.#sync(ready);",
        to: `if (ready.mustSync && node.raft.isAlone() && ready.snapshot === null) {
      wal.flush(() => {});
      this.#durable(ready.sequence);
    } else if (ready.mustSync) this.#sync(ready);`,
      },
    ],
  },
  {
    number: 3,
    name: "14685 defragmentation commits without the applied index",
    edits: [
      {
        file: "database/batched-buckets.ts",
        from: "if (this.#indexChanged) {",
        to: "if (this.#indexChanged && !this.#isForced) {",
      },
    ],
  },
  {
    number: 4,
    name: "14571 the cache of permissions is not rebuilt when the state is loaded",
    focus: "users",
    edits: [
      {
        file: "state/auth/auth-store.ts",
        from: "    this.#permissions = new Map();\n",
        to: "",
      },
    ],
  },
  {
    number: 5,
    name: "11651 a command of users and roles does not move the applied index",
    focus: "users",
    edits: [
      {
        file: "state/machine/state-machine.ts",
        from: `    // This comes before the reply, whose receiver may commit the database at once.
    this.#applied(entry, command.origin);`,
        to: `      const isWritten = !isAuthChange(command.kind);
      this.chain.add(entry.index, entry.term, entry.data, store.revision());
      this.#parts.database.setApplied(entry.index, entry.term, isWritten);`,
      },
      {
        file: "database/batched-buckets.ts",
        from: "setApplied(index: number, term: number): void {",
        to: "setApplied(index: number, term: number, isWritten = true): void {",
      },
      {
        file: "database/batched-buckets.ts",
        from: "this.#indexChanged = true;",
        to: "if (isWritten) this.#indexChanged = true;",
      },
    ],
  },
  {
    number: 6,
    name: "18667 members without a client skip reads, and with them the error",
    edits: [
      {
        file: "server/wiring/member-state.ts",
        from: "openReplicatedState(database, {",
        to: "openReplicatedState(database, { own: Number(BigInt.asUintN(48, storage.memberId)),",
      },
      {
        file: "state/machine/replicated-state.ts",
        from: "export interface ReplicatedStateOptions {",
        to: "export interface ReplicatedStateOptions {\n  readonly own?: number;",
      },
      {
        file: "state/machine/replicated-state.ts",
        from: "new StateMachine({ ...parts,",
        to: "new StateMachine({ ...parts, own: options.own,",
      },
      {
        file: "state/machine/state-machine.ts",
        from: "export interface StateMachineParts {",
        to: "export interface StateMachineParts {\n  readonly own?: number;",
      },
      {
        file: "state/machine/state-machine.ts",
        from: "const refused = refuse(auth, command, () => txnNeed(request, lessor));",
        to: `if (command.origin !== this.#parts.own) {
      request.success = request.success.filter((each) => each.request_range === undefined);
      request.failure = request.failure.filter((each) => each.request_range === undefined);
    }
    const refused = refuse(auth, command, () => txnNeed(request, lessor));`,
      },
    ],
  },
  {
    number: 7,
    name: "15220 progress is told while events are still to come",
    edits: [
      {
        file: "mvcc/watch/watcher-set.ts",
        from: "if (size === 0 || this.syncedCount < size) return null;",
        to: "if (size === 0) return null;",
      },
    ],
  },
  {
    number: 8,
    name: "15271 a watch goes back after a snapshot",
    edits: [
      {
        file: "mvcc/watch/watch-hub.ts",
        from: "this.#telling.skipTo(this.#source.revision());",
        to: `for (const { watchers } of this.#synced.buckets) {
      for (const watcher of watchers) watcher.nextRevision = Math.max(1, watcher.startRevision);
    }
    this.#telling.toldRevision = 0;
    this.#telling.skipTo(this.#source.revision());`,
      },
    ],
  },
  {
    number: 9,
    name: "17529 a slow watcher is moved over what was compacted",
    edits: [
      {
        file: "mvcc/watch/catch-up.ts",
        from: "this.#owner.compacted(watcher, this.#source.store.compactRevision());",
        to: "this.#owner.advance(watcher, this.#source.store.compactRevision());",
      },
    ],
  },
  {
    number: 10,
    name: "17780 the revision goes down after a restart behind a compaction",
    edits: [
      {
        file: "mvcc/compaction.ts",
        from: "if (!index.locate(id, this.revision)) return isLastDeletion;",
        to: "if (tombstone || !index.locate(id, this.revision)) return false;",
      },
      {
        file: "mvcc/restore.ts",
        from: "return Math.max(1, this.checkpointRevision, this.#lastMain, this.compactRevision);",
        to: "return Math.max(1, this.checkpointRevision, this.#lastMain);",
      },
    ],
  },
  {
    number: 11,
    name: "18089 the delete at exactly the compacted revision is removed",
    edits: [
      {
        file: "mvcc/compaction.ts",
        from: "if (!index.locate(id, this.revision)) return isLastDeletion;",
        to: "if (tombstone || !index.locate(id, this.revision)) return false;",
      },
    ],
  },
  {
    number: 12,
    name: "19179 a lone delete is ignored when the index is rebuilt",
    test: { file: "src/mvcc/incidents.test.ts", name: "a restart during the sweep" },
    transposed: "the sweep also drops the rows of keys that the index lacks, as etcd's did",
    edits: [
      {
        file: "mvcc/restore.ts",
        from: "this.#lastMain = main;\n    // These rows",
        to: `this.#lastMain = main;
    if (tombstone && this.#index.find(key) === 0) return;
    // These rows`,
      },
      {
        file: "mvcc/compaction.ts",
        from: "if (id === 0 || !index.prune(",
        to: "if (id === 0) return false;\n    if (!index.prune(",
      },
    ],
  },
  {
    number: 13,
    name: "20221 a watch on the future gets the past after a snapshot",
    edits: [
      {
        file: "mvcc/watch/telling.ts",
        from: `if (isOutside || !this.#isDue(watcher)) continue;
        this.#advancePinned(watcher, Math.max(watcher.nextRevision, this.toldRevision + 1));`,
        to: `if (watcher.state === "synced") this.#owner.advance(watcher, this.toldRevision + 1);`,
      },
      {
        file: "mvcc/watch/watcher-set.ts",
        from: `watcher.state === "synced" && this.#hub.revision >= watcher.startRevision`,
        to: `watcher.state === "synced"`,
      },
    ],
  },
  {
    number: 14,
    name: "18055 a newer snapshot removes the file of one that is still to be opened",
    edits: [
      {
        file: "server/snapshots/snapshot-receiver.ts",
        from: "const path = files.partPathOf(index);",
        to: `const path = files.partPathOf(index);
    for (const older of files.present()) if (older < index) removeStaged(files.disk, files.pathOf(older));`,
      },
    ],
  },
  {
    number: 15,
    name: "20271 maintenance is not held up while a snapshot replaces the state",
    edits: [
      {
        file: "database/database.ts",
        from: "if (this.committing === null) idle();",
        to: "idle();",
      },
      {
        file: "database/database.ts",
        from: `assert(this.#onIdle !== null && this.committing === null, "replaced while suspended");`,
        to: "",
      },
      {
        file: "database/database.ts",
        from: `assert(this.#onIdle !== null && this.committing === null, "resumed after a suspension");`,
        to: "",
      },
    ],
  },
  {
    number: 16,
    name: "20418 a read that is asked again reuses its number",
    edits: [
      {
        file: "raft/read-index.ts",
        from: "const id = this.#nextId++;",
        to: "const id = this.#nextId;",
      },
    ],
  },
  {
    number: 17,
    name: "15247 an old leader goes on taking leases away",
    edits: [
      {
        file: "server/replication/raft-loop.ts",
        from: `if (raft.role !== "leader" || typeof raft.propose(kind, data) !== "number") return false;`,
        to: "if (raft.leader === 0n || this.propose(kind, data) !== null) return false;",
      },
      {
        file: "server/lease/lease-expiry.ts",
        from: "if (this.leadingTerm() !== NOT_LEADING) this.#scan();",
        to: "this.#scan();",
      },
      {
        file: "server/lease/lease-expiry.ts",
        from: "return !this.#stopped && this.leadingTerm() === term;",
        to: "return !this.#stopped;",
      },
      {
        file: "server/lease/lease-expiry.ts",
        from: `      lessor.demote();
      this.#term = NOT_LEADING;`,
        to: "",
      },
    ],
  },
];
