/**
 * Runs `repair`: checks the arguments, locks the files, prints the report, and repairs if asked to.
 */
import { isAbsolute } from "node:path";
import { type MemberPaths, memberPaths } from "../../../base/member-paths.ts";
import { BunClock } from "../../../io/bun/index.ts";
import {
  hasPlan,
  inspect,
  RepairProblem,
  repairMember,
  reportLines,
} from "../../../storage/offline/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../../args/index.ts";
import { withSession } from "../../ctl/session.ts";
import { onInterrupt } from "../../signals.ts";
import type { UtilityContext } from "../context.ts";
import { isExpected } from "../expected-errors.ts";
import { pathsOf, takeStoppedMember } from "../stopped-member.ts";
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
  const paths = absolutePaths(pathsOf(flags));
  try {
    using member = takeStoppedMember(context, paths, isWanted ? "write" : "read");
    if (isWanted) await repair({ ...context, disk: member.disk }, flags, paths);
    else report(context, paths);
  } catch (error) {
    if (!isExpected(error)) throw error;
    const isBegun = isWanted && hasPlan(context.disk, paths.dataDirectory);
    const next = isBegun
      ? "\nThe replacement is incomplete; run the same command again to continue."
      : "";
    throw new ExitError(ExitCode.error, `${error.message}${next}`);
  }
}

/** The report has commands, which may be run in another directory. A path may cross a link, so it is not normalized. */
function absolutePaths({ dataDirectory, walDirectory }: MemberPaths): MemberPaths {
  const absolute = (path: string): string => (isAbsolute(path) ? path : `${process.cwd()}/${path}`);
  return memberPaths(absolute(dataDirectory), absolute(walDirectory));
}

function report(context: UtilityContext, paths: MemberPaths): void {
  const { disk } = context;
  if (hasPlan(disk, paths.dataDirectory)) {
    throw new RepairProblem(
      "a replacement of this member was interrupted; run this command with --from-peers to complete it",
    );
  }
  const inspection = inspect(disk, paths);
  for (const line of reportLines(paths, inspection)) context.io.stdout.write(`${line}\n`);
  if (inspection.damaged !== "nothing") throw new ExitError(ExitCode.error, null);
}

async function repair(context: UtilityContext, flags: FlagSet, paths: MemberPaths): Promise<void> {
  const { io, disk } = context;
  const clock = new BunClock();
  const control = { ...context, clock, onInterrupt };
  await withSession(control, flags, async (session) => {
    const peers = new ClientPeers(session);
    const target = { flags: { endpoints: session.endpoints.join(",") } };
    const say = (line: string) => io.stdout.write(`${line}\n`);
    await repairMember(
      { disk, clock, paths, peers, target, say },
      flags.text("replace"),
      flags.text("name"),
    );
  });
}
