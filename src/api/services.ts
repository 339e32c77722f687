/**
 * Interfaces between the edges (http, clients in the same process) and the server. Methods have the
 * names of the RPCs in the .proto files.
 */
import type { EncodedMessage } from "./encoded-message.ts";
import type { RangeResponseInit, RangeStreamResponseInit } from "./generated/messages.ts";
import type { RpcServices } from "./generated/services.ts";

export type RangeAnswer = RangeResponseInit | EncodedMessage<RangeResponseInit>;
export type RangeStreamAnswer = RangeStreamResponseInit | EncodedMessage<RangeStreamResponseInit>;

export interface ActiveAlarm {
  /** Name of the alarm, such as NOSPACE. */
  readonly name: string;
  /** Text in the errors of Status, which also names the member. */
  readonly text: string;
}

/** Answers probes and pages that are no RPCs. */
export interface HealthService {
  /** Returns whether a leader is known. */
  hasLeader(): boolean;
  activeAlarms(): readonly ActiveAlarm[];
  isLearner(): boolean;
  /** Returns the description of corruption in this member's database file, or null. */
  corruption(): string | null;
  /** Returns the age of the log's unfinished sync if that is too long, or 0. */
  stalledDiskMs(): number;
  /** Returns whether the member rejects all writes because it has reached its memory limit. */
  isMemoryFull(): boolean;
  /** Returns which disk is full, or null. */
  fullDisk(): string | null;
  /** Makes a linearizable read. `done` gets null or the text of the error. */
  probeRead(serializable: boolean, done: (error: string | null) => void): void;
  versions(): { server: string; cluster: string; storage: string; cairn: string };
}

/** Services of one member. */
export interface Services extends RpcServices {
  readonly health: HealthService;
}
