/**
 * Newest kind of replicated command that each release can apply. With this number a program tells
 * whether it is too old for a state.
 *
 * A release without new commands is not listed. Anything else that an older program would pass over
 * needs a new command, too.
 */
import { COMMAND_ROWS } from "./command-table.ts";

export interface Release {
  readonly newestCommand: number;
  /** Version to install. */
  readonly version: string;
}

const RELEASES: readonly Release[] = COMMAND_ROWS.filter(
  ({ firstRelease }, at) => firstRelease !== COMMAND_ROWS[at + 1]?.firstRelease,
).map(({ kind, firstRelease }) => ({ newestCommand: kind, version: firstRelease }));
export const FIRST_RELEASE = RELEASES[0]!;
/** First release that applies every command that this program applies. */
export const OWN_RELEASE = RELEASES.at(-1)!;

/** Returns the first release that can apply a command. */
export function releaseWith(command: number): Release {
  return RELEASES.find(({ newestCommand }) => newestCommand >= command) ?? OWN_RELEASE;
}

/**
 * Formats a release as it is stored and sent. The form never changes, because releases recognise
 * each other by it.
 */
export function releaseText({ newestCommand, version }: Release): string {
  return `${newestCommand} ${version}`;
}

/** Returns null if the text names no release. */
export function parseRelease(text: string): Release | null {
  const parts = /^(\d{1,6}) ([\w.+-]{1,64})(?: |$)/.exec(text);
  return parts === null ? null : { newestCommand: Number(parts[1]), version: parts[2]! };
}
