/**
 * Runs `repair`: checks the arguments, locks the files, prints the report, and repairs if asked to.
 */
import { withoutEndSlash } from "../../../base/directory-path.ts";
import { hexId } from "../../../base/hex-id.ts";
import { type MemberPaths, memberPaths } from "../../../base/member-paths.ts";
import { NewerFormat } from "../../../base/newer-format.ts";
import { BunClock } from "../../../io/bun/index.ts";
import { DiskError } from "../../../io/index.ts";
import { DivergenceRecords } from "../../../storage/index.ts";
import {
  DISCARD_HISTORY_ADVICE,
  hasPlan,
  type Inspection,
  inspect,
  type RepairParts,
  RepairProblem,
  replaceDatabase,
  replaceMember,
  reportLines,
  resumeReplacement,
} from "../../../storage/offline/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../../args/index.ts";
import { withSession } from "../../ctl/session.ts";
import { onInterrupt } from "../../signals.ts";
import type { UtilityContext } from "../context.ts";
import { takeStoppedMember } from "../stopped-member.ts";
import { ClientPeers } from "./client-peers.ts";

const REPLACE_CHOICES: readonly string[] = ["", "database", "member"];

export async function runRepair(context: UtilityContext, flags: FlagSet): Promise<void> {
  if (flags.words.length > 0) badArguments("repair takes no arguments");
  if (flags.text("data-dir") === "") badArguments("repair requires --data-dir");
  if (!REPLACE_CHOICES.includes(flags.text("replace"))) {
    badArguments('--replace must be "database" or "member"');
  }
  const isWanted = flags.flag("from-peers");
  if (!isWanted && flags.text("replace") !== "") badArguments("--replace requires --from-peers");
  const hasEndpoints = flags.changed("endpoints") || context.environment.ETCDCTL_ENDPOINTS;
  if (isWanted && !hasEndpoints) {
    badArguments(
      "--from-peers requires the client endpoints of the other members in --endpoints or ETCDCTL_ENDPOINTS",
    );
  }
  const paths = memberPaths(
    withoutEndSlash(flags.text("data-dir")),
    withoutEndSlash(flags.text("wal-dir")),
  );
  try {
    using member = takeStoppedMember(context, paths, isWanted ? "write" : "read");
    if (isWanted) await repair({ ...context, disk: member.disk }, flags, paths);
    else report(context, paths);
  } catch (error) {
    const isExpected = [DiskError, NewerFormat, RepairProblem].some(
      (kind) => error instanceof kind,
    );
    if (!(error instanceof Error && isExpected)) throw error;
    const isBegun = isWanted && hasPlan(context.disk, paths.dataDirectory);
    const next = isBegun
      ? "\nThe replacement is incomplete; run the same command again to continue."
      : "";
    throw new ExitError(ExitCode.error, `${error.message}${next}`);
  }
}

function report(context: UtilityContext, paths: MemberPaths): void {
  const { disk } = context;
  if (hasPlan(disk, paths.dataDirectory)) {
    throw new RepairProblem(
      "a replacement of this member was interrupted; run this command with --from-peers to complete it",
    );
  }
  const inspection = inspect(disk, paths);
  sayReport(context, paths, inspection);
  if (inspection.damaged !== "nothing") throw new ExitError(ExitCode.error, null);
}

async function repair(context: UtilityContext, flags: FlagSet, paths: MemberPaths): Promise<void> {
  const { io, disk } = context;
  const clock = new BunClock();
  const control = { ...context, clock, onInterrupt };
  await withSession(control, flags, async (session) => {
    const peers = new ClientPeers(session);
    const say = (line: string) => io.stdout.write(`${line}\n`);
    const parts: RepairParts = { disk, clock, paths, peers, say };
    if (await resumeReplacement(parts)) return;
    const inspection = inspect(disk, paths);
    sayReport(context, paths, inspection);
    await repairWhat(parts, inspection, flags);
  });
}

async function repairWhat(
  parts: RepairParts,
  inspection: Inspection,
  flags: FlagSet,
): Promise<void> {
  const { damaged } = inspection;
  const replace = flags.text("replace");
  if (damaged === "log" || replace === "member") {
    if (replace === "database") {
      throw new RepairProblem(
        "the write-ahead log is corrupt, so replacing only the database would not repair the member",
      );
    }
    const diverged = new DivergenceRecords(parts.disk, parts.paths.dataDirectory).peers();
    if (replace === "" && diverged.length > 0) {
      throw new RepairProblem(
        `this member's history has diverged from that of members ${diverged.map(hexId).join(", ")}; ` +
          DISCARD_HISTORY_ADVICE,
      );
    }
    await replaceMember(parts, inspection, flags.text("name"));
    return;
  }
  if (damaged === "nothing" && replace === "") return;
  await replaceDatabase(parts, inspection);
  const after = inspect(parts.disk, parts.paths);
  for (const line of reportLines(parts.paths, after)) parts.say(line);
  if (after.damaged !== "nothing") throw new RepairProblem(`still damaged: ${after.reason}`);
}

function sayReport(context: UtilityContext, paths: MemberPaths, inspection: Inspection): void {
  for (const line of reportLines(paths, inspection)) context.io.stdout.write(`${line}\n`);
}
