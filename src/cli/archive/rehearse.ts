/** `test-restore`: restores a moment into a temporary directory, to see that it works. */
import { constants, setPriority } from "node:os";
import { join } from "node:path";
import { type ArchiveFiles, restoreDatabase } from "../../archive/index.ts";
import { budget } from "../../base/budget.ts";
import { BunDisk, waitForFreedSpace } from "../../io/bun/index.ts";
import { type Clock, pause } from "../../io/index.ts";
import { type KeyValueHash, KeyValueHashTask } from "../../mvcc/index.ts";
import { handleSignals, openFileStore } from "../../storage/offline/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import { raiseOomScore } from "../oom-score.ts";
import { momentOf } from "../util/restore/moment-of.ts";
import type { ArchiveContext } from "./context.ts";
import { withScratchDirectory } from "./scratch-directory.ts";

/** Work between two pauses, in units of the budget. */
const UNITS_PER_PAUSE = 10_000;
const BACKGROUND = { pageCacheBytes: 32 << 20, fetchesAtOnce: 2 };
/** Pause after each piece of work, as a multiple of its duration. */
const REST_PER_WORK = 3;

export async function rehearse(
  { io, clock }: ArchiveContext,
  flags: FlagSet,
  archive: ArchiveFiles,
): Promise<void> {
  const isBackground = flags.flag("background");
  const output = flags.text("output");
  // An operator is waiting for the output, so that work takes no rests and keeps its priority.
  const isThrottled = isBackground && output === "";
  const pause = isThrottled ? restsOf(clock) : () => handleSignals(clock);
  if (isThrottled) setPriority(constants.priority.PRIORITY_LOW);
  raiseOomScore();
  // A background test ends with its parent.
  if (isBackground) process.stdin.on("end", () => process.exit(1)).resume();
  const revision = flags.number("revision");
  if (revision < 0) badArguments("--revision must not be negative");
  // With --entry, the revision only selects what is hashed.
  const selectsState = revision > 0 && !flags.changed("entry");
  const moment = momentOf(flags, clock.wallMs(), selectsState ? undefined : ["at", "entry"]);
  const startMs = clock.monotonicMs();
  const disk = new BunDisk();
  await withScratchDirectory(disk, flags, async (directory) => {
    const path = join(directory, "db");
    const { mark, caveat, divergence } = await restoreDatabase(archive, {
      disk,
      path,
      moment,
      timeline: flags.text("timeline"),
      onDamage: (problem) => {
        if (output === "") throw problem;
      },
      checksClock: true,
      onProgress: pause,
      ...(isBackground ? BACKGROUND : {}),
    });
    if (output !== "") {
      disk.rename(path, output);
      const source = { revision: mark.revision, wallMs: mark.wallMs };
      io.stdout.write(`${JSON.stringify({ source, warnings: caveat === null ? [] : [caveat] })}\n`);
      return;
    }
    if (divergence !== null) throw new ExitError(ExitCode.error, divergence);
    if (caveat !== null) io.stderr.write(`${caveat}\n`);
    const found = await hashOf(disk, path, revision, pause);
    const { hash, hashRevision, compactRevision } = found;
    if (flags.flag("json")) {
      io.stdout.write(`${JSON.stringify({ hash, revision: hashRevision, compactRevision })}\n`);
      return;
    }
    const seconds = ((clock.monotonicMs() - startMs) / 1000).toFixed(1);
    const time = new Date(mark.wallMs).toISOString().replace(/\.\d+/, "");
    io.stdout.write(
      `restored the state of ${time} in ${seconds} s: revision ${hashRevision}, hash ${hash}, ` +
        `compacted at ${Math.max(0, compactRevision)}\n`,
    );
  });
  // Freeing the whole copy at once would delay the syncs of a member on the same disk.
  await waitForFreedSpace();
}

async function hashOf(
  disk: BunDisk,
  path: string,
  revision: number,
  pause: () => Promise<void>,
): Promise<KeyValueHash> {
  const file = disk.open(path, { readOnly: true });
  try {
    const hashing = openFileStore(file).beginHash(revision, true);
    if (!(hashing instanceof KeyValueHashTask)) {
      const why = hashing === "future" ? "is later than the restored state" : "was compacted";
      throw new ExitError(ExitCode.error, `revision ${revision} ${why}`);
    }
    while (hashing.step() !== true) {
      await pause();
      budget.renew(UNITS_PER_PAUSE);
    }
    return hashing.result();
  } finally {
    file.close();
  }
}

/** Returns a function that rests in proportion to the time since the last rest. */
function restsOf(clock: Clock): () => Promise<void> {
  let sinceMs = clock.monotonicMs();
  return async () => {
    const workMs = clock.monotonicMs() - sinceMs;
    await pause(clock, workMs * REST_PER_WORK);
    sinceMs = clock.monotonicMs();
  };
}
