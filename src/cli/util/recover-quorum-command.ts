/** `recover-quorum`: asks a running self-managed member to continue without the members that are lost. */
import { withoutEndSlash } from "../../base/directory-path.ts";
import { memberPaths, RECOVERY_REQUEST } from "../../base/member-paths.ts";
import { DiskError } from "../../io/index.ts";
import { type Command, ExitCode, ExitError, stringFlag } from "../args/index.ts";
import type { UtilityContext } from "./context.ts";

const LONG = `Run this for exactly one surviving member, and only if the missing members are permanently lost. The
member keeps its data and removes all other members, which then join it as new ones. Writes that only
the lost members had are lost. The member rejects the request if it or any of its peers has a leader.`;

export const recoverQuorumCommand: Command<UtilityContext> = {
  name: "recover-quorum",
  short: "Lets a self-managed member continue after its cluster has permanently lost its quorum",
  long: LONG,
  flags: [{ ...stringFlag("data-dir", "the member's data directory"), required: true }],
  async run({ disk, io }, flags) {
    const paths = memberPaths(withoutEndSlash(flags.text("data-dir")), "");
    if (!disk.exists(paths.walDirectory)) {
      throw new ExitError(ExitCode.error, `${paths.dataDirectory} has no data to recover from`);
    }
    try {
      disk.open(`${paths.memberDirectory}/${RECOVERY_REQUEST}`, { create: true }).close();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      throw new ExitError(ExitCode.error, error.message);
    }
    io.stdout.write(
      "Requested the recovery. A member that runs with --self-managed begins it within a few seconds, " +
        "and logs the result.\n",
    );
  },
};
