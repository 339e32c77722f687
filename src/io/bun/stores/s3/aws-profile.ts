/** Reads the selected profile from AWS's shared configuration and credentials files. */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Environment } from "../bucket-address.ts";

export interface AwsProfile {
  readonly name: string;
  /** Settings of both files, of which the credentials file takes precedence. */
  readonly settings: ReadonlyMap<string, string>;
  /** Settings of the configuration file. */
  readonly config: ReadonlyMap<string, string>;
}

export function readAwsProfile(environment: Environment): AwsProfile {
  const directory = join(environment.HOME || homedir(), ".aws");
  const name = environment.AWS_PROFILE || "default";
  const configPath = environment.AWS_CONFIG_FILE || join(directory, "config");
  const credentialsPath = environment.AWS_SHARED_CREDENTIALS_FILE || join(directory, "credentials");
  const config = readSection(configPath, name === "default" ? name : `profile ${name}`);
  const credentials = readSection(credentialsPath, name);
  const settings = new Map(config);
  // A session token belongs to the access key beside it.
  if (credentials.has("aws_access_key_id")) settings.delete("aws_session_token");
  for (const [key, value] of credentials) settings.set(key, value);
  return { name, settings, config };
}

/** Reads the section `[name]` of a file. It is empty if there is no such file or section. */
function readSection(path: string, name: string): Map<string, string> {
  const values = new Map<string, string>();
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch {
    return values;
  }
  let isInside = false;
  for (const line of text.split(/\r?\n/)) {
    const header = /^\s*\[\s*(.*?)\s*\]/.exec(line);
    if (header !== null) {
      if (isInside) break;
      isInside = header[1] === name;
    }
    const setting = /^([\w-]+)\s*=\s*(.*?)\s*$/.exec(line);
    if (isInside && setting !== null) values.set(setting[1]!, setting[2]!);
  }
  return values;
}
