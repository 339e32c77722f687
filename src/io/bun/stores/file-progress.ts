import type { StoreAttempt } from "../../object-store.ts";

export type Progress = Pick<StoreAttempt, "noteProgress">;

/** Waits for a system call and reports that it has returned, which tells a slow file system from a hung one. */
export function step<Result>(
  call: Promise<Result>,
  progress?: Progress,
  nextBytes: number = 0,
): Promise<Result> {
  return call.finally(() => progress?.noteProgress(nextBytes));
}
