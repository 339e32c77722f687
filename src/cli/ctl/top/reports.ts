/** Collects what the members tell about their load. */
import type { CallUse, TopReport } from "../../../api/index.ts";
import { memberPage } from "../member-page.ts";
import type { Session } from "../session.ts";

/** Collects the reports of all members. Members without one are listed as problems. */
export async function reportsOf(
  session: Session,
  endpoints: readonly string[],
): Promise<{ reports: TopReport[]; problems: string[] }> {
  const reports: TopReport[] = [];
  const problems: string[] = [];
  const pages = endpoints.map((endpoint) => memberPage(session, endpoint, "/debug/top"));
  for (const [i, { status, text }] of (await Promise.all(pages)).entries()) {
    if (status === 200) reports.push(JSON.parse(text) as TopReport);
    else {
      const isForeign = status === 404;
      const why = isForeign
        ? "it does not serve /debug/top, so it is not a cairn member"
        : reasonOf(text);
      problems.push(`failed to get load statistics from ${endpoints[i]}: ${why}`);
    }
  }
  return { reports, problems };
}

/** Extracts the message of an error, which is JSON. */
function reasonOf(text: string): string {
  try {
    return String((JSON.parse(text) as { message?: unknown }).message ?? text);
  } catch {
    return text.trim();
  }
}

/**
 * Adds up the calls of all members. Space is not added, because every member holds the same keys.
 */
export function sumOf(reports: readonly TopReport[]): TopReport {
  const uses = (read: (report: TopReport) => readonly CallUse[]): CallUse[] => {
    const sums = new Map<string, CallUse>();
    for (const report of reports) {
      for (const use of read(report)) {
        const sum = sums.get(use.name);
        if (sum === undefined) sums.set(use.name, { ...use });
        else {
          sum.calls += use.calls;
          sum.keys += use.keys;
          sum.bytes += use.bytes;
          sum.seconds += use.seconds;
          sum.slowestSeconds = Math.max(sum.slowestSeconds, use.slowestSeconds);
        }
      }
    }
    return [...sums.values()].sort((a, b) => b.seconds - a.seconds);
  };
  return {
    seconds: Math.max(...reports.map(({ seconds }) => seconds)),
    clients: uses(({ clients }) => clients),
    prefixes: uses(({ prefixes }) => prefixes),
    lists: uses(({ lists }) => lists),
    watches: reports.flatMap(({ watches }) => watches),
    space: reports[0]!.space,
    unattributedBytes: reports[0]!.unattributedBytes,
  };
}
