/**
 * Finds credentials and region for S3 like AWS's tools: in the environment, then in the files of a
 * profile. Never asks a machine's metadata service.
 */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

export interface AwsSettings {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly region: string;
  /** Address of the store; empty for AWS itself. */
  readonly endpoint: string;
}

type Environment = Readonly<Record<string, string | undefined>>;
type Section = ReadonlyMap<string, string>;

const NO_SECTION: Section = new Map();

/** Returns the settings, or a text that says what is missing. */
export function awsSettings(environment: Environment): AwsSettings | string {
  const home = environment.HOME || homedir();
  const profile = environment.AWS_PROFILE || "default";
  const credentialsPath =
    environment.AWS_SHARED_CREDENTIALS_FILE || join(home, ".aws", "credentials");
  const configPath = environment.AWS_CONFIG_FILE || join(home, ".aws", "config");
  const config =
    readSection(configPath, profile === "default" ? "default" : `profile ${profile}`) ?? NO_SECTION;
  const inEnvironment = !!environment.AWS_ACCESS_KEY_ID;
  const credentials = inEnvironment
    ? new Map([
        ["aws_access_key_id", environment.AWS_ACCESS_KEY_ID ?? ""],
        ["aws_secret_access_key", environment.AWS_SECRET_ACCESS_KEY ?? ""],
        ["aws_session_token", environment.AWS_SESSION_TOKEN ?? ""],
      ])
    : (readSection(credentialsPath, profile) ?? config);
  const accessKeyId = credentials.get("aws_access_key_id") ?? "";
  const secretAccessKey = credentials.get("aws_secret_access_key") ?? "";
  if (accessKeyId === "" || secretAccessKey === "") {
    return (
      "no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them into " +
      `the profile ${profile} of ${credentialsPath}`
    );
  }
  const sessionToken = credentials.get("aws_session_token") ?? "";
  const region =
    environment.AWS_REGION || environment.AWS_DEFAULT_REGION || config.get("region") || "us-east-1";
  const endpoint =
    environment.AWS_ENDPOINT_URL_S3 ||
    environment.AWS_ENDPOINT_URL ||
    config.get("endpoint_url") ||
    "";
  return {
    accessKeyId,
    secretAccessKey,
    ...(sessionToken === "" ? {} : { sessionToken }),
    region,
    endpoint,
  };
}

/** Reads the section `[name]` of a file. Returns null if there is no such file or section. */
function readSection(path: string, name: string): Section | null {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch {
    return null;
  }
  let values: Map<string, string> | null = null;
  for (const line of text.split(/\r?\n/)) {
    const header = /^\s*\[\s*(.*?)\s*\]/.exec(line);
    if (header !== null) {
      if (values !== null) return values;
      if (header[1] === name) values = new Map();
      continue;
    }
    const setting = /^([\w-]+)\s*=\s*(.*?)\s*$/.exec(line);
    if (setting !== null) values?.set(setting[1]!, setting[2]!);
  }
  return values;
}
