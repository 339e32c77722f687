/** Guards of the start plan, each removed by one edit. The enumeration must find a counterexample for each. */
import type { Incident } from "../incidents.ts";

const TEST = {
  file: "test/simulation/enumeration/enumeration.test.ts",
  name: "every interleaving leads to an allowed start",
};

const MUTANTS: readonly [name: string, from: string, to: string][] = [
  ["a replaced instance takes the cluster back", "epoch?.takenOver !== undefined", "false"],
  ["a replaced instance forks without being forced", "if (!facts.isForced)", "if (false)"],
  ["a replaced instance forks from a single member", "facts.archivedIds.length > 1", "true"],
  ["a member with peers is compared with the archive", "database.memberCount > 1", "false"],
  ["a promotion is ignored", 'comparison.kind === "promoted"', "false"],
  ["an older copy of the archive replaces synced writes", "wasSynced && agreedIndex > 0", "false"],
  ["a rollback is ignored", "current?.timeline ?? epoch.timeline", "epoch.timeline"],
  ["a recovered member does not keep its data", "hasRemoved || isForcedOut", "isForcedOut"],
  ["a forced member does not keep its data", "hasRemoved || isForcedOut", "hasRemoved"],
  ["one of several founders starts alone", "founding.founderCount > 1", "false"],
  ["empty founders ignore the archive", "timelines.length === 0", "true"],
  ["a single member takes over a larger cluster", "archivedIds.length < 2", "true"],
  ["a forbidden takeover happens", "if (facts.allowsTakeover)", "if (true)"],
];

export const planMutants: readonly Incident[] = MUTANTS.map(([name, from, to], at) => ({
  number: at + 1,
  name,
  test: TEST,
  edits: [{ file: "member/data/plan-start.ts", from, to }],
}));
