/** Finds the settings of a profile that decide where requests go, including those that AWS's library skips. */
import {
  type AwsFile,
  type AwsSettings,
  INHERITED_SECTION,
  type SettingLine,
  withoutComment,
} from "./aws-file.ts";

export interface AwsLocation {
  readonly settings: AwsSettings;
  /** The endpoint for S3, or an error if the files name one that cannot be determined. */
  readonly endpoint: string | Error | undefined;
}

export function locationOf(profile: string, config: AwsFile, credentials: AwsFile): AwsLocation {
  const lines = linesOf(profile, [config, credentials]);
  const settings = Object.fromEntries(lines.map(({ key, value }) => [key, withoutComment(value)]));
  const section = `[services ${settings.services}]`;
  const ofServices = config.locationLines.filter((line) => line.section === section);
  // The first two places are those of AWS's CLI. An endpoint in the others is still not meant to be Amazon's.
  const candidates = [
    withKey(ofServices, "s3.endpoint_url"),
    withKey(lines, "endpoint_url"),
    withKey(ofServices, "endpoint_url"),
    withKey(lines, "s3.endpoint_url"),
  ].find(({ length }) => length > 0);
  if (candidates !== undefined) return { settings, endpoint: endpointOf(candidates) };
  const services = withKey(lines, "services").at(-1);
  if (services === undefined || config.sections.has(section))
    return { settings, endpoint: undefined };
  return { settings, endpoint: new Error(`${services.place}: there is no section ${section}`) };
}

/** Returns the lines that apply to a profile, of which later ones take precedence. */
function linesOf(profile: string, files: readonly AwsFile[]): SettingLine[] {
  const inSection = (name: string | null, sources: readonly AwsFile[]): SettingLine[] =>
    sources.flatMap(({ locationLines }) => locationLines.filter(({ section }) => section === name));
  // In a file without a section for the profile, its header may be malformed or missing.
  const withoutSection = files.filter(({ sections }) => !sections.has(profile));
  const strays = withKey(inSection(null, withoutSection), "endpoint_url");
  return [...strays, ...inSection(INHERITED_SECTION, files), ...inSection(profile, files)];
}

function withKey(lines: readonly SettingLine[], name: string): SettingLine[] {
  return lines.filter(({ key }) => key === name);
}

function endpointOf(lines: readonly SettingLine[]): string | Error {
  const { place, section, isInRepeatedSection, value } = lines.at(-1)!;
  const error = (reason: string): Error => new Error(`${place}: endpoint_url ${reason}`);
  const url = withoutComment(value);
  if (value === "") return error('cannot be parsed; write "endpoint_url = URL" on one line');
  if (section === null) return error("has no valid section header");
  const other = lines.find(
    (line) => line.section === section && withoutComment(line.value) !== url,
  );
  return isInRepeatedSection && other ? error(`contradicts ${other.place}; remove one`) : url;
}
