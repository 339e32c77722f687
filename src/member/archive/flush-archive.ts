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
  needsNewUpload: boolean,
): Promise<boolean> {
  const startMs = clock.monotonicMs();
  const before = archiver.position();
  let requested = before;
  archiver.requestObject();
  while (clock.monotonicMs() < startMs + FLUSH_MS) {
    await pause(clock, POLL_MS);
    const position = archiver.position();
    const isUploaded = needsNewUpload ? archiver.lastUploadStartMs >= startMs : position !== before;
    if (isUploaded && position !== null && position.last.index >= index) return true;
    // An upload that was already running may have stopped short of the index.
    if (position !== requested) archiver.requestObject();
    requested = position;
  }
  return false;
}
