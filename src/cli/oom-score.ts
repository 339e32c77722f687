import { writeFileSync } from "node:fs";

/** Makes this process the kernel's first victim when memory runs out, so that a member beside it survives. */
export function raiseOomScore(): void {
  try {
    writeFileSync("/proc/self/oom_score_adj", "1000");
  } catch {
    // Only Linux has this file, and a sandbox may protect it.
  }
}
