/** Loads the selected profile with AWS's library, which is imported only if there is a file to read. */
import { lstatSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Environment } from "../bucket-address.ts";
import { credentialError, readCredentialFile } from "../credential-requests.ts";
import {
  type AwsFile,
  type AwsSettings,
  libraryName,
  prepareAwsFile,
  withWholeKeys,
} from "./aws-file.ts";
import { findMisreading } from "./aws-file-checks.ts";
import { type AwsLocation, locationOf } from "./aws-location.ts";

export interface AwsProfile {
  readonly name: string;
  readonly files: { readonly filepath: string; readonly configFilepath: string };
  readonly settings: AwsSettings;
  readonly location: AwsLocation;
  readonly hasIdentity: boolean;
  /** Whether the credentials may come from a `credential_process`. */
  readonly runsCommand: boolean;
}

/** Once loaded, the library is also told about files that have become empty, so that it forgets their keys. */
let library: typeof import("@smithy/core/config") | undefined;

interface LocatedFile extends AwsFile {
  readonly path: string;
  /** Whether a variable or a symbolic link names the file, although it does not exist. */
  readonly isMissing: boolean;
}

/**
 * Throws ObjectStoreError if the files may name an identity that the library would pass over. Keys in the environment
 * take precedence over any profile, so with those, whatever cannot be read is ignored.
 */
export async function readAwsProfile(environment: Environment): Promise<AwsProfile> {
  const home = environment.HOME || homedir();
  const name = environment.AWS_PROFILE || environment.AWS_DEFAULT_PROFILE || "default";
  const reject = (message: string): void => {
    if (environment.AWS_ACCESS_KEY_ID) return;
    throw credentialError(`cannot use the AWS profile ${name}`, new Error(message));
  };
  const read = (given: string | undefined, standard: string): LocatedFile => {
    const path = given ? expandPath(given, home, environment) : join(home, ".aws", standard);
    let content: string | null = "";
    try {
      content = readCredentialFile(path, !given);
    } catch (error) {
      reject((error as Error).message);
    }
    const isMissing = content === null && (Boolean(given) || isLink(path));
    return { ...prepareAwsFile(path, content ?? "", standard === "config"), path, isMissing };
  };
  const credentials = read(environment.AWS_SHARED_CREDENTIALS_FILE, "credentials");
  const config = read(environment.AWS_CONFIG_FILE, "config");
  // Both variables may name one file, which is then prepared in two ways.
  const files = { filepath: `credentials:${credentials.path}`, configFilepath: config.path };
  const both = [credentials, config];
  if (both.some(({ text }) => text !== "")) {
    library ??= await import("@smithy/core/config").catch(throwImportError);
  }
  // The library's credential providers also find the prepared text under these names.
  library?.externalDataInterceptor.interceptFile(files.filepath, credentials.text);
  library?.externalDataInterceptor.interceptFile(files.configFilepath, config.text);
  const { configFile = {}, credentialsFile = {} } =
    (await library?.loadSharedConfigFiles(files)) ?? {};

  const section = libraryName(name);
  const own = withWholeKeys(credentialsFile[section]);
  const settings = { ...withWholeKeys(configFile[section]), ...own };
  // A session token belongs to the access key beside it.
  if (own.aws_access_key_id) settings.aws_session_token = own.aws_session_token;
  const lines = both.flatMap((file) => file.identityLines);
  const hasIdentity = lines.some((line) => line.section === section);
  const missing = both.find((file) => file.isMissing);
  const misreading = findMisreading(
    section,
    { ...credentials, profiles: credentialsFile },
    { ...config, profiles: configFile },
  );
  if (misreading !== null) {
    reject(misreading);
  } else if (missing && !hasIdentity && !environment.AWS_WEB_IDENTITY_TOKEN_FILE) {
    reject(`${missing.path} does not exist; to use the machine's role, name /dev/null instead`);
  } else if (name !== "default" && Object.keys(settings).length === 0) {
    reject("the profile does not exist");
  }
  const location = locationOf(section, config, credentials);
  const runsCommand = hasIdentity && lines.some(({ key }) => key === "credential_process");
  return { name, files, settings, location, hasIdentity, runsCommand };
}

/** Expands `~` and variables as AWS's CLI does. A unit file or a pod's specification passes them on unexpanded. */
function expandPath(path: string, home: string, environment: Environment): string {
  return path
    .replace(/\$(?:(\w+)|\{(\w+)\})/g, (all, bare, braced) => environment[bare ?? braced] ?? all)
    .replace(/^~(?=\/)/, () => home);
}

function isLink(path: string): boolean {
  try {
    return lstatSync(path).isSymbolicLink();
  } catch {
    return false;
  }
}

function throwImportError(error: unknown): never {
  throw credentialError("cannot read AWS's configuration files", error);
}
