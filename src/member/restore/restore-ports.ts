/** Gives a member what a restore of the running cluster needs from the archive's code. */
import {
  type ArchiveFiles,
  buildImage,
  removeImage,
  restoreDatabase,
  storeImage,
} from "../../archive/index.ts";
import { scratchDisk } from "../../io/index.ts";
import type { Member, RestoreArchive, RestorePorts } from "../../server/index.ts";

/** Limits for reading the archive in the member's own process. */
const IN_PROCESS = { pageCacheBytes: 16 << 20, fetchesAtOnce: 2 };

/** `restoreInChild` is absent if the member cannot start another process. The simulator uses the same wiring. */
export function restorePorts(
  member: Pick<Member, "options" | "clusterId">,
  files: ArchiveFiles | null,
  restoreInChild?: RestoreArchive["restore"],
): RestorePorts {
  const { clusterId } = member;
  const { clock, random, memoryLimitBytes } = member.options;
  // The last commit of an image syncs the whole file in the background.
  const disk = scratchDisk(member.options.disk);
  const nextTurn = (): Promise<void> => new Promise((resolve) => clock.soon(resolve));
  const build: RestorePorts["buildImage"] = (request) =>
    buildImage({ ...request, disk, pacing: { nextTurn }, hashSeed: random.uint32() });
  if (files === null) return { buildImage: build, archive: null };
  const restoreInProcess: RestoreArchive["restore"] = async (moment, path, onProgress) => {
    const { mark, caveat } = await restoreDatabase(files, {
      ...IN_PROCESS,
      // The guard of a running member collects the garbage.
      memory: { limitBytes: memoryLimitBytes },
      disk,
      path,
      moment: "wallMs" in moment ? { kind: "time", ...moment } : { kind: "revision", ...moment },
      timeline: "",
      checksClock: true,
      onProgress: () => {
        onProgress();
        return nextTurn();
      },
    });
    const source = { revision: mark.revision, wallMs: mark.wallMs };
    return { source, warnings: caveat === null ? [] : [caveat] };
  };
  const archive: RestoreArchive = {
    restore: restoreInChild ?? restoreInProcess,
    storeImage: (image, onProgress) =>
      storeImage(files, { ...image, clusterId, disk, memoryLimitBytes, onProgress }),
    removeImage: (id) => removeImage(files, clusterId, id),
  };
  return { buildImage: build, archive };
}
