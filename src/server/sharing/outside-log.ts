/** Defines what a member needs of a log outside of Raft. `archive/shared/shared-log.ts` implements it. */
import type { TimeSource } from "../requests/cluster-clock.ts";

export interface OutsideLog {
  readonly time: TimeSource;
  readonly lastError: string | null;
  wake(): void;
  isRecent(): boolean;
  hasReached(timeMs: number): boolean;
  owner(): string | null;
  needsTakeover(): boolean;
  defect(): string | null;
  auditState(): "none" | "due" | "running";
}
