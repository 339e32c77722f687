/** Formats the result of an inspection. */

import type { MemberPaths } from "../../../base/member-paths.ts";
import { printedCommand } from "../../../base/printed-command.ts";
import { rebuildAdvice } from "../../../base/recovery-advice.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { hexId } from "../../../state/cluster/index.ts";
import type { SnapshotFileContent, WalReport } from "../../../wal/index.ts";
import type { DatabaseState } from "../check-database.ts";
import type { Inspection } from "./inspect.ts";

const RESTORE = `restore a snapshot or the archive: ${rebuildAdvice()}`;

export function reportLines(paths: MemberPaths, inspection: Inspection): string[] {
  const { database, received, snapshotFiles, owner, damaged, reason } = inspection;
  const content = inspection.recoversAtStart ? "its last commit is lost" : databaseText(database);
  const lines = [
    `member     ${owner === null ? "unknown (cannot be read from the files)" : hexId(owner.memberId)}`,
    `cluster    ${owner === null ? "unknown" : hexId(owner.clusterId)}`,
    `database   ${paths.databasePath}: ${content}`,
    `log        ${paths.walDirectory}: ${logText(inspection)}`,
    ...received.map(({ path, state }) => `received   ${path}: ${databaseText(state)}`),
    ...snapshotFiles.map((each) => `snapshot   ${paths.snapshotDirectory}/${snapshotText(each)}`),
  ];
  if (damaged === "nothing") {
    const { missingWrites: missing } = inspection;
    if (missing !== null) lines.push(`note       ${missing.reason}; a start applies the rest`);
    return [...lines, "result     nothing is damaged"];
  }
  const advice = adviceOf(inspection);
  lines.push(`result     the ${damaged} is damaged: ${reason}`, `repair     ${advice}`);
  if (database.kind === "whole" && !inspection.recoversAtStart) {
    lines.push(
      "rescue     the database file itself is intact. Files that were copied from a running member often do not",
      "           match. If no member or backup has newer data, create a new cluster from the database, which",
      `           loses all writes after revision ${database.revision}:`,
      `           ${rescueCommand(paths)}`,
    );
  }
  return lines;
}

function rescueCommand({ databasePath }: MemberPaths): string {
  const restore = `cairn util snapshot restore ${shellWord(databasePath)}`;
  return printedCommand(`${restore} --skip-hash-check --allow-missing-writes`, {
    flags: { "data-dir": "NEW_DIR" },
  });
}

function adviceOf({ damaged, memberCount, recoversAtStart }: Inspection): string {
  if (recoversAtStart) return "start the member, which repeats the lost write from its log";
  if (memberCount === 1) return `this is the only member, so ${RESTORE}`;
  const advice =
    damaged === "log"
      ? "this member has lost the record of its votes and acknowledged entries, " +
        "so it cannot rejoin with its old ID.\n" +
        "           Run with --from-peers --endpoints=... to remove it from the cluster and add it again with " +
        "the same peer URLs. The leader then sends the data to the member"
      : "the log is intact, so the member can keep its ID.\n" +
        "           Run with --from-peers --endpoints=... to replace the database with that of a healthy member";
  return memberCount > 1 ? advice : `${advice}.\n           If this is the only member, ${RESTORE}`;
}

function databaseText(state: DatabaseState): string {
  if (state.kind === "missing") return "missing";
  if (state.kind === "damaged") return `damaged: ${state.problem}`;
  return `intact, entry ${state.index} of term ${state.term}, revision ${state.revision}`;
}

/** A damaged snapshot file does no harm: the member uses the one before it. */
function snapshotText({ file, content }: SnapshotFileContent): string {
  if (typeof content === "string") return `${file}: damaged: ${content}; it is skipped at startup`;
  const { index, term, configuration } = content;
  const { voters, learners } = configuration;
  const members = `voters ${voters.map(hexId).join(" ")}`;
  const rest = learners.length === 0 ? "" : `, learners ${learners.map(hexId).join(" ")}`;
  return `${file}: entry ${index} of term ${term}, ${members}${rest}`;
}

function logText({ log }: Inspection): string {
  if (log.kind === "missing") return "missing";
  if (log.kind === "damaged") return `damaged: ${log.problem}`;
  const { previous, lastIndex, lastTerm, passedDamage } = log.report;
  const last = `${lastIndex} of term ${lastTerm}`;
  const text = `${wholeText(log.report)}, entries ${previous.index + 1} to ${last}`;
  if (passedDamage === null) return text;
  const { file, offset, reason } = passedDamage;
  return `${text}; an earlier part is damaged: ${file} at offset ${offset}: ${reason}`;
}

function wholeText({ verdict, closedInGoodOrder }: WalReport): string {
  if (verdict === "torn") return "intact except for an unsynced tail";
  return closedInGoodOrder ? "intact" : "intact, but not closed cleanly";
}
