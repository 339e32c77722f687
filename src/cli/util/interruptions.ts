/** Handles the output of commands that are interrupted. */
import { constants } from "node:os";
import { INCOMPLETE_COPY, incompleteCopyMessage } from "../../base/member-paths.ts";
import type { Disk } from "../../io/index.ts";
import { UnfinishedOutput } from "../../storage/offline/index.ts";
import { ExitCode, ExitError } from "../args/index.ts";
import { exitInterrupted, onInterrupt } from "../signals.ts";

export function rejectIncompleteCopy(disk: Disk, dataDirectory: string): void {
  const marker = `${dataDirectory}/${INCOMPLETE_COPY}`;
  if (disk.exists(marker) && disk.isDirectory(marker))
    throw new ExitError(ExitCode.error, incompleteCopyMessage(dataDirectory));
}

/**
 * Runs `write` and removes its output unless it succeeds. After an interrupt the process then dies
 * of that signal. Signals are handled only while `write` waits for the event loop.
 */
export async function removeUnlessFinished(
  disk: Disk,
  write: (output: UnfinishedOutput) => Promise<void>,
): Promise<void> {
  const output = new UnfinishedOutput(disk);
  const remove = (): void => output.remove();
  const stopListening = onInterrupt((signal) => {
    remove();
    stopListening();
    exitInterrupted(() => {
      // A signal cannot kill the first process of a container.
      if (process.pid !== 1) process.kill(process.pid, signal);
      process.exit(128 + constants.signals[signal]);
    });
  });
  process.on("exit", remove);
  try {
    await write(output);
  } catch (error) {
    remove();
    throw error;
  } finally {
    process.off("exit", remove);
    stopListening();
    output.unlock();
  }
}
