/** Faults in deadlines, unequal settings and --compact-when-full. Random runs must find those that name no test. */
import type { Incident } from "./incidents.ts";

type Row = [name: string, focus: string, rule: string, file: string, from: string, to: string];

const RECLAIMER = "server/quotas/space-reclaimer.ts";
const LESSOR = "state/lease/lessor.ts";

const ROWS: readonly Row[] = [
  [
    "each member raises the TTL of a deadline to its own minimum",
    "deadlines",
    "same-state",
    "server/lease/deadlines.ts",
    "propose(deadlineWrite, encodeExpiringWrite(start_ms, TTL * 1000, deadlineGrant, grant));",
    "propose(deadlineGrant, encoded(encodeLeaseGrantRequest, { ...request, start_ms }));",
  ],
  [
    "a start forgets the exact TTL of a lease",
    "deadlines",
    "same-state",
    "state/lease/lease-loader.ts",
    "DeadlineMs, TtlMs, Rule, DetachedAt);",
    "DeadlineMs, 0, Rule, DetachedAt);",
  ],
  [
    "a lease outlives its deleted key",
    "deadlines",
    "deadline",
    LESSOR,
    "lease.rule >= LeaseRule.ofPut) this.#end(lease);",
    "false) this.#end(lease);",
  ],
  [
    "a lease outlives its compacted version",
    "calm",
    "no-service",
    "server/lease/deadlines.ts",
    "this.removeUnused([], { succeed: finish, fail: finish });",
    "",
  ],
  [
    "a deadline counts from a second before the write",
    "deadlines",
    "ttl-early",
    "server/lease/deadlines.ts",
    "use(Math.max(1, startMs));",
    "use(startMs - 1000);",
  ],
  [
    "a deleted version forgets its deadline",
    "deadlines",
    "version-deadline",
    "state/machine/kv-writer.ts",
    "      this.#recordExpiry(leased);\n",
    "",
  ],
  [
    "a compaction keeps the deadlines of removed versions",
    "deadlines",
    "deadline-kept",
    "mvcc/version-deadlines.ts",
    'for (const key of keys) database.delete("meta", key);',
    "keys.length = 0;",
  ],
  [
    "a waiting write keeps a view of the socket's buffer",
    "full",
    "",
    "server/quotas/waiting-writes.ts",
    "ownsMemory(request) ? request : keptMessage(request)",
    "request",
  ],
  [
    "a member takes the alarm of any other for its own",
    "full",
    "foreign-alarm",
    RECLAIMER,
    "!isConnectedPeer(memberId))",
    "true)",
  ],
  [
    "a full store raises the alarm although it has history",
    "full",
    "needless-alarm",
    RECLAIMER,
    '("quota") && store.revision() > store.compactRevision())',
    '("quota") && store.revision() > store.compactRevision() + 10)',
  ],
];

export const featureMutants: readonly Incident[] = [
  ...ROWS.map(([name, focus, rule, file, from, to], at) => ({
    number: 401 + at,
    name,
    focus,
    rule: rule || undefined,
    edits: [{ file, from, to }],
  })),
  {
    number: 401 + ROWS.length,
    name: "a slow watcher delays the compaction of a full store",
    test: {
      file: "test/simulation/scenarios/full-store.test.ts",
      name: "a watcher that does not read",
    },
    edits: [{ file: RECLAIMER, from: "if (store.isCompactionPinned()) hub.expirePins();", to: "" }],
  },
  {
    number: 402 + ROWS.length,
    name: "a leader renews leases by its own election timeout alone",
    test: {
      file: "test/simulation/scenarios/stories.test.ts",
      name: "a leader with a longer election",
    },
    edits: [
      {
        file: "server/lease/leadership-check.ts",
        from: "Math.min(electionTimeoutMs, othersMs)",
        to: "electionTimeoutMs",
      },
    ],
  },
];
