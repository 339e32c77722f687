/** Finds the lines of the files in ~/.aws for which AWS's library would choose another identity than AWS's CLI. */
import { type AwsFile, type AwsSettings, INHERITED_SECTION, type SettingLine } from "./aws-file.ts";

export interface ParsedFile extends AwsFile {
  /** What the library has read. */
  readonly profiles: Readonly<Record<string, AwsSettings>>;
}

const BALANCED_QUOTES = /^(?:[^"'\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")*$/;
/** The CLI prefers these to keys in the configuration file, whereas the library prefers the keys. */
const PREFERRED_KEYS = ["credential_process", "sso_session", "sso_start_url", "login_session"];

/**
 * Returns a message that begins with the file and the line, or null. Only the profile and the chain of its source
 * profiles are checked, so that a mistake in an unrelated profile does no harm.
 */
export function findMisreading(
  name: string,
  credentials: ParsedFile,
  config: ParsedFile,
): string | null {
  const files = [credentials, config];
  const lines = files.flatMap((file) => file.identityLines);
  // A set's iterator also visits what is added on the way, and a cycle adds nothing.
  const chain = new Set([name]);
  for (const profile of chain) {
    const settings = { ...config.profiles[profile], ...credentials.profiles[profile] };
    const message = checkSections(profile, credentials) ?? checkSections(profile, config);
    if (message !== null) return message;
    const keys = lines.find((line) => line.section === profile && line.key === "aws_access_key_id");
    const rival =
      keys && rivalOfKeys(settings, config.identityLines.includes(keys), profile === name);
    if (rival) {
      const remedy = "remove one, because AWS's tools disagree on which to use";
      return `${keys.place}: the profile has both keys and ${rival}; ${remedy}`;
    }
    if (settings.role_arn && settings.source_profile) chain.add(settings.source_profile);
  }
  if (lines.some((line) => line.section === name)) return null;
  const stray = lines.find(({ section }) => section === null || section === INHERITED_SECTION);
  return stray === undefined ? null : outsideProfile(stray);
}

function checkSections(profile: string, file: ParsedFile): string | null {
  const header = file.malformedHeaders.find(
    ({ text, previousSection }) =>
      previousSection === profile || text.split(/[\s"'[\]]/).includes(profile),
  );
  if (header !== undefined) return `${header.place}: the section header lacks a bracket`;
  if (!file.sections.has(profile)) return null;
  const settings = file.profiles[profile] ?? {};
  for (const line of file.identityLines) {
    const parsed = settings[line.key];
    if (line.section === profile && parsed !== line.value) {
      const reason = checkValue(line, parsed);
      if (reason !== null) return `${line.place}: ${reason}`;
    } else if (line.section === INHERITED_SECTION && parsed === undefined) {
      return outsideProfile(line);
    }
  }
  return null;
}

/** Explains why the library has read something other than the line's value. Returns null if it only cut a comment. */
function checkValue(line: SettingLine, parsed: string | undefined): string | null {
  const { key, value } = line;
  if (
    parsed !== undefined &&
    value.startsWith(parsed) &&
    /^\s+[#;]/.test(value.slice(parsed.length))
  ) {
    if (key !== "credential_process" || BALANCED_QUOTES.test(parsed)) return null;
    return `${key} would be cut at a # or ; that follows a space; move the command into a script`;
  }
  if (line.isInRepeatedSection) return `${key} is in a second section for the same profile`;
  if (parsed !== undefined) return `${key} is set again further down in the same section`;
  return `${key} cannot be parsed; use UTF-8, and write "key = value" on one line without indentation`;
}

/** Returns the setting that the CLI would follow, although the library uses the profile's keys. */
function rivalOfKeys(
  settings: AwsSettings,
  areInConfig: boolean,
  isSelected: boolean,
): string | undefined {
  if (isSelected && settings.role_arn) {
    // The library assumes the role only if it has exactly one source.
    return !settings.source_profile === !settings.credential_source ? "role_arn" : undefined;
  }
  return areInConfig ? PREFERRED_KEYS.find((key) => settings[key]) : undefined;
}

function outsideProfile({ place, key, section }: SettingLine): string {
  const where = section === null ? "has no valid section header" : `is in [${section}]`;
  return `${place}: ${key} ${where}; move it into the section of a profile, such as [default]`;
}
