/** Builds the commands that cairn prints as advice, so that they reach the same store from any shell. */
import { shellWord } from "./shell-word.ts";

type Values = Readonly<Record<string, string | undefined>>;

/** Everything that selects the store of a command. A path must be absolute, and no value may be a secret. */
export interface CommandTarget {
  /** Flags without their dashes. Those without a value are omitted. */
  readonly flags?: Values;
  /** Variables for this command alone. An empty one hides the shell's value, and an undefined one is omitted. */
  readonly variables?: Values;
}

/** The target in a member's messages. It cannot know how clients reach it, so the reader has to fill that in. */
export const UNKNOWN_ENDPOINTS: CommandTarget = { flags: { endpoints: "URLS" } };

/** For each scheme, the variables that choose the server, in the order of their precedence. */
const SERVER_VARIABLES: Readonly<Record<string, readonly string[]>> = {
  s3: ["ETCD_ARCHIVE_ENDPOINT", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"],
  gs: ["ETCD_ARCHIVE_ENDPOINT", "STORAGE_EMULATOR_HOST"],
  azblob: ["ETCD_ARCHIVE_ENDPOINT"],
};
const ACCOUNT_VARIABLES: Readonly<Record<string, string>> = {
  s3: "AWS_PROFILE",
  azblob: "AZURE_STORAGE_ACCOUNT",
};

/** Completes a command such as `cairn ctl compaction 7`, whose own arguments must already be quoted. */
export function printedCommand(command: string, { flags, variables }: CommandTarget): string {
  const assignments = Object.entries(variables ?? {}).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${value && shellWord(value)}`,
  );
  const options = Object.entries(flags ?? {}).flatMap(([name, value]) =>
    value ? `--${name} ${shellWord(value)}` : [],
  );
  return [...assignments, command, ...options].join(" ");
}

/**
 * Returns the variables that decide where the name of a bucket is looked up, or none for another address. Those that
 * are unset, but would override the server in another shell, are empty. `--archive-endpoint` overrides them all.
 */
export function bucketVariables(address: string, environment: Values): Values {
  const [, scheme = ""] = /^(s3|gs|azblob):\/\//.exec(address) ?? [];
  const variables: Record<string, string> = {};
  for (const name of SERVER_VARIABLES[scheme] ?? []) {
    variables[name] = environment[name] ?? "";
    if (variables[name] !== "") break;
  }
  const account = ACCOUNT_VARIABLES[scheme];
  if (account !== undefined && environment[account]) variables[account] = environment[account];
  return variables;
}

/** Finds the commands in a piece of advice. A command ends with its sentence, its clause or its parentheses. */
export const PRINTED_COMMAND =
  /(\bcairn (?:archive|bench|cert|config|ctl|server|util) (?:\\'|'[^']*'|.)+?(?=[.,](?:\s|$)|[)`]|$))/;
