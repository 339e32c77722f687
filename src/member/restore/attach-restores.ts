/** Lets a running member begin restores of its cluster. */
import { restoredPoint } from "../../api/answers/restore-status.ts";
import type { ArchiveFiles } from "../../archive/index.ts";
import type { Member, RestoreArchive, RestorePorts } from "../../server/index.ts";
import type { Config } from "../settings/flag-table.ts";

/** `files` is null without an archive. `program` runs `cairn`, as in MemberHost. */
export function attachRestores(
  config: Config,
  member: Member,
  files: ArchiveFiles | null,
  program: readonly string[] | undefined,
): void {
  const { disk } = member.options;
  const directory = `${config["data-dir"]}/restore-source`;
  // A member that is killed while it reads its archive leaves this directory behind.
  if (disk.exists(directory)) disk.remove(directory);
  // The process of an abandoned restore uses the directory until it has exited.
  let lastChild: Promise<unknown> = Promise.resolve();
  // The archive's code is loaded late, so that a member without an archive starts without it.
  member.edge.restores.openPorts = async (): Promise<RestorePorts> => {
    const { restorePorts } = await import("./restore-ports.ts");
    const { canRestoreCopy, restoreInChildProcess } = await import("../archive/restore-copy.ts");
    const restoreInChild: RestoreArchive["restore"] = async (moment, path, onProgress) => {
      const point =
        "wallMs" in moment
          ? `--at=${new Date(moment.wallMs).toISOString()}`
          : `--revision=${moment.revision}`;
      const child = { config, member, program: program! };
      const flags = [point, `--output=${path}`];
      const output = lastChild.then(() =>
        restoreInChildProcess(child, directory, flags, onProgress),
      );
      lastChild = output.catch(() => {});
      try {
        return restoredPoint.parse(JSON.parse(await output));
      } catch (error) {
        // The command that reports the failure adds this prefix itself.
        throw new Error((error as Error).message.replace(/^Error: /, ""));
      }
    };
    const canSpawn = canRestoreCopy(config, program);
    return restorePorts(member, files, canSpawn ? restoreInChild : undefined);
  };
}
