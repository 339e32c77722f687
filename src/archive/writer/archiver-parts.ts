/** The components and the state that the archiver shares with its steps, its fence and its stop. */
import type { Ownership } from "../timeline/ownership.ts";
import type { ArchiverOptions } from "./archiver-options.ts";
import type { Maintenance } from "./maintenance.ts";
import type { MarkSampler } from "./mark-sampler.ts";
import type { TimelineWriter } from "./timeline-writer.ts";

export interface Stop {
  /** Last entry that may have been acknowledged. */
  readonly index: number;
  readonly state: number;
  readonly startMs: number;
}

export class ArchiverState {
  stop: Stop | null = null;
  isSealed = false;
  /** Whether a follower that stops has seen that its timeline has a base. */
  isBaseSeen = false;
  isTakenOver = false;
  /** True once no further step may begin. */
  isOver = false;
  /** Whether other members may have written since this one last did. */
  hasFollowed = false;
  isObjectRequired = false;
}

export interface ArchiverParts {
  readonly options: ArchiverOptions;
  readonly state: ArchiverState;
  readonly marks: MarkSampler;
  readonly writer: TimelineWriter;
  readonly ownership: Ownership;
  readonly maintenance: Maintenance;
}

/**
 * Whether this member archives. One that is the whole cluster and applies nothing before the archive
 * allows it does so before it leads: it cannot lead while a change of members waits to be applied.
 */
export function isWriter({ source, needsArchive }: ArchiverOptions): boolean {
  return source.leads() || (needsArchive && source.isAlone());
}
