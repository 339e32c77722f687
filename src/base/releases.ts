/**
 * Newest kind of replicated command that each release can apply. With this number a program tells
 * whether it is too old for a state.
 *
 * The rows of released versions never change. The first new command after a release adds a row for
 * the working version, and a release without new commands has no row. Anything else that an older
 * program would pass over needs a new command, too.
 */
export interface Release {
  readonly newestCommand: number;
  /** Version to install. */
  readonly version: string;
}

export const FIRST_RELEASE: Release = { newestCommand: 10, version: "0.1.0" };
const RELEASES: readonly Release[] = [
  FIRST_RELEASE,
  { newestCommand: 25, version: "0.2.0" },
  { newestCommand: 26, version: "0.3.0" },
  { newestCommand: 31, version: "0.4.0" },
  { newestCommand: 35, version: "0.5.0" },
  { newestCommand: 36, version: "0.6.0" },
];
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
