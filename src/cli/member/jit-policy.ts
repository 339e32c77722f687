/** Keeps the JIT compiler away from the code of a start, most of which runs only once and is then discarded. */
import { IS_AOT } from "../../base/version.ts";

/** Factor for the thresholds of the compiler. A higher one saves no more. */
const THRESHOLD_SCALE = 8;
/** A start that takes longer is restoring data or waiting for something, and gets the usual thresholds. */
const DEFERRAL_MS_MAX = 1000;

/** Does nothing in an application that was compiled with an older Bun, which lacks the function. */
export function deferCompilation(): void {
  if (IS_AOT) return;
  Bun.unsafe.setJITPolicy?.(THRESHOLD_SCALE);
  setTimeout(resumeCompilation, DEFERRAL_MS_MAX).unref();
}

export function resumeCompilation(): void {
  if (!IS_AOT) Bun.unsafe.setJITPolicy?.(1);
}
