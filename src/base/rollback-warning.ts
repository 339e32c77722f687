/** Warns about the commands after which an earlier release refuses the cluster's data. See docs/guides/upgrading.md. */

/** For help texts, which name no earlier releases. */
export const ROLLBACK_HELP =
  "This command can make a rollback to an earlier release impossible; see docs/guides/upgrading.md.";

/** The latest release that each command rules out. The first match counts. */
const COMMANDS: readonly (readonly [command: RegExp, release: string])[] = [
  [/cairn ctl config set compact-when-full/, "0.4.0 or earlier"],
  [/cairn (ctl restore|util recover-quorum)/, "0.3.0 or earlier"],
];

/** Returns a sentence about the commands that a text names, or null if they leave every rollback possible. */
export function rollbackWarning(text: string): string | null {
  for (const [command, release] of COMMANDS) {
    const match = command.exec(text)?.[0].replace(/^cairn \w+ /, "");
    if (match !== undefined) return `After "${match}", a rollback to ${release} is impossible.`;
  }
  return null;
}

export function withRollbackWarning(text: string): string {
  const warning = rollbackWarning(text);
  return warning === null ? text : `${text.replace(/\.$/, "")}. ${warning}`;
}
