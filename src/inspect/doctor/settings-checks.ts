/** Checks the members' settings, and compares those that affect the whole cluster. */
import { RUNTIME_FLAGS } from "../../base/runtime-flags.ts";
import type { ClusterFacts, MemberFacts } from "./cluster-facts.ts";
import type { Finding } from "./finding.ts";
import { type ClusterCheck, each, namesOf, reporting } from "./member-check.ts";
import type { MemberReport } from "./member-report.ts";

/** Returns the value that is in effect on a member; undefined if the member does not report it. */
export function settingOf({ diagnostics }: MemberReport, name: string): string | undefined {
  return diagnostics?.settings.find((setting) => setting.name === name)?.value;
}

function differences(facts: ClusterFacts): Finding[] {
  const members = reporting(facts);
  const all = members.flatMap(({ report }) => report.diagnostics?.settings ?? []);
  const groupsOf = (name: string): Map<string, MemberFacts[]> =>
    Map.groupBy(
      members.filter(({ report }) => settingOf(report, name) !== undefined),
      ({ report }) => settingOf(report, name)!,
    );
  return [...Map.groupBy(all, ({ name }) => name)].flatMap(([name, settings]): Finding[] => {
    const groups = groupsOf(name);
    // compact-when-full implies auto-disarm, so that one change removes both differences.
    if (groups.size < 2 || (name === "auto-disarm" && groupsOf("compact-when-full").size > 1))
      return [];
    const values = [...groups].map(([value, group]) => `${value || '""'} on ${namesOf(group)}`);
    const what = `The members differ in --${name}: ${values.join("; ")}.`;
    const remedy = remedyOf(name, [...groups.keys()]);
    return settings.some(({ isCritical }) => isCritical)
      ? [
          {
            severity: "risk",
            what: `${what} One member's value can stop writes or backups, or remove history.`,
            remedy,
          },
        ]
      : [{ severity: "note", what, remedy }];
  });
}

/** Suggests the most permissive value, because it rejects nothing that any member accepts now. */
function remedyOf(name: string, values: readonly string[]): string {
  if (name === "archive-sync")
    return "--archive-sync is only for a single member. Remove it, and restart the member that had it.";
  const ranks = values.map((value) => RANKS.get(value) ?? Number(value));
  // For a retention, 0 means that everything is kept, and a number depends on the mode.
  const canSet = RUNTIME_FLAGS.some((flag) => flag === name && !flag.startsWith("auto-compaction"));
  if (canSet && !ranks.some(Number.isNaN)) {
    const value = values[ranks.indexOf(Math.max(...ranks))]!;
    const words = value.startsWith("-") ? `-- ${name} ${value}` : `${name} ${value}`;
    return `Give all members the same flag, or run: cairn ctl config set ${words}`;
  }
  const also = RELATED.get(name) ?? "";
  return `Give all members the same --${name}${also}, and restart those that you change, one at a time.`;
}

const RANKS: ReadonlyMap<string, number> = new Map([
  ["false", 0],
  ["true", 1],
  ["-1", Number.POSITIVE_INFINITY],
]);

const RELATED: ReadonlyMap<string, string> = new Map([
  ["auto-compaction-retention", " and --auto-compaction-mode"],
  ["memory-limit", " or container limit"],
]);

const syncs = each("settings", "Are the members' settings safe and equal?", (report, name) => {
  if (report.isSynced !== false) return null;
  const what = `${name} runs with --unsafe-no-fsync, so a power failure can lose acknowledged writes.`;
  return { severity: "fault", what, remedy: "Start it without --unsafe-no-fsync." };
});

export const settings: ClusterCheck = {
  ...syncs,
  look: (facts) => [...syncs.look(facts), ...differences(facts)],
};
