/** Prints the progress of a download from an archive. */
import type { ControlContext } from "../context.ts";

const PROGRESS_MS = 1000;

export function progressOf({ clock, io }: ControlContext, url: string) {
  let saidMs = clock.monotonicMs();
  return (step: "base" | "log", fraction: number): void => {
    if (clock.monotonicMs() - saidMs < PROGRESS_MS) return;
    saidMs = clock.monotonicMs();
    const part = step === "base" ? "database" : "changes";
    io.stderr.write(`reading ${part} from ${url}: ${Math.floor(fraction * 100)} %\n`);
  };
}
