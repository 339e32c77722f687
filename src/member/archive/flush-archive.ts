/** Waits for the archive to catch up, for changes that must not be acknowledged before they are archived. */
import type { Archiver } from "../../archive/index.ts";
import { type Clock, pause } from "../../io/index.ts";

/** Two waits must fit into the default command timeout of etcdctl, which is 5 s. */
const FLUSH_MS = 2000;
const POLL_MS = 5;

/** Writes a log object at once, and returns whether the archive then has the entries up to `index`. */
export async function flushArchive(
  archiver: Archiver,
  clock: Clock,
  index: number,
): Promise<boolean> {
  const startMs = clock.monotonicMs();
  let requested = archiver.position();
  archiver.requestObject();
  while (clock.monotonicMs() < startMs + FLUSH_MS) {
    await pause(clock, POLL_MS);
    const position = archiver.position();
    // An upload that was already running may stop short of the index, or may have preceded an outage.
    const isWritable = archiver.lastUploadStartMs >= startMs;
    if (isWritable && position !== null && position.last.index >= index) return true;
    if (position !== requested) archiver.requestObject();
    requested = position;
  }
  return false;
}
