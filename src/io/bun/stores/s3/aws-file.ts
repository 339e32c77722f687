/**
 * Prepares a file in ~/.aws for AWS's library, which skips the lines that it does not understand. If such a line is a
 * section header, the library adds the settings after it to the previous profile. Headers are therefore rewritten in
 * the one form that the library knows, and the lines that decide an identity are noted, so that its result can be
 * checked against them.
 */

const HEADER = /^\s*\[\s*(.*?)\s*\]/;
const HALF_HEADER = /^\s*\[|^[^=#;]*\]\s*$/;
const SETTING = /^(\s*)([\w-]+)\s*([=:])\s*(.*?)\s*$/;
const IDENTITY_KEY =
  /^(aws_(access_key_id|secret_access_key)|role_arn|credential_process|sso_(session|start_url)|login_session)$/;
const LOCATION_KEY =
  /^(region|services|(s3\.)?endpoint_url|s3\.addressing_style|use_\w+_endpoint|ignore_configured_endpoint_urls)$/;
const STATIC_KEYS = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"];

/** Its settings apply to every section of the file in AWS's CLI, but not in the library. */
export const INHERITED_SECTION = "DEFAULT";

/** Settings by their names in lower case. A nested setting has a name such as `s3.addressing_style`. */
export type AwsSettings = Record<string, string | undefined>;

/** A line with a setting. */
export interface SettingLine {
  /** Path and line number. */
  readonly place: string;
  /** Null before the first header, and after a malformed one. */
  readonly section: string | null;
  readonly isInRepeatedSection: boolean;
  readonly key: string;
  /** The rest of the line, including any comment. */
  readonly value: string;
}

export interface MalformedHeader {
  readonly place: string;
  readonly text: string;
  readonly previousSection: string | null;
}

export interface AwsFile {
  /** What the library is given in place of the file. */
  readonly text: string;
  /** The section of a profile has the name that `libraryName` returns for it. */
  readonly sections: ReadonlySet<string>;
  readonly identityLines: readonly SettingLine[];
  /** Lines that decide where requests go. Their values are empty if they cannot be parsed. */
  readonly locationLines: readonly SettingLine[];
  readonly malformedHeaders: readonly MalformedHeader[];
}

/** Escapes the characters that the library does not accept in the name of a profile, such as spaces. */
export function libraryName(profile: string): string {
  return profile.replace(
    /[^\w@+.%:/-]/g,
    (character) => `%${character.charCodeAt(0).toString(16)}`,
  );
}

export function prepareAwsFile(path: string, content: string, isConfig: boolean): AwsFile {
  const sections = new Set<string>();
  const identityLines: SettingLine[] = [];
  const locationLines: SettingLine[] = [];
  const malformedHeaders: MalformedHeader[] = [];
  let section: string | null = null;
  let isInRepeatedSection = false;
  // The last setting without a value. As in AWS's CLI, lines that are indented further are nested in it.
  let parent: { key: string; indent: number } | null = null;
  // Without its zero bytes and its byte order mark, a file in UTF-16 shows its settings, too.
  const lines = content.replace(/^\ufffd+|\0/g, "").split(/\r\n?|\n/);
  const prepared = lines.map((line, index) => {
    const place = `${path}:${index + 1}`;
    const title = HEADER.exec(line)?.[1];
    if (title !== undefined) {
      const [name, header] = isConfig ? configSection(title) : credentialsSection(title);
      section = name;
      parent = null;
      isInRepeatedSection = sections.has(name);
      sections.add(name);
      // The library ignores the settings of a section without a name.
      return isInRepeatedSection ? "[]" : `[${header}]`;
    }
    if (HALF_HEADER.test(line)) {
      malformedHeaders.push({ place, text: line, previousSection: section });
      section = null;
      return "[]";
    }
    const [, indent = "", name, separator, value = ""] = SETTING.exec(line) ?? [];
    if (name === undefined) {
      if (/^\s*endpoint_url\s/i.test(line)) {
        locationLines.push({ place, section, isInRepeatedSection, key: "endpoint_url", value });
      }
      return line;
    }
    const key = name.toLowerCase();
    const hasValue = value !== "" || /^\s+[^\s#;][^=]*$/.test(lines[index + 1] ?? "");
    if (hasValue && IDENTITY_KEY.test(key)) {
      identityLines.push({ place, section, isInRepeatedSection, key, value });
    }
    if (parent !== null && indent.length <= parent.indent) parent = null;
    const fullKey = parent === null ? key : `${parent.key}.${key}`;
    if (hasValue && LOCATION_KEY.test(fullKey)) {
      locationLines.push({ place, section, isInRepeatedSection, key: fullKey, value });
    }
    if (withoutComment(value) === "") parent ??= { key, indent: indent.length };
    if (separator !== "=") return line;
    if (key === "source_profile") return `${indent}${key} = ${libraryName(withoutComment(value))}`;
    // After a space, the library would take a secret that begins with # or ; for a comment.
    const setting = `${indent}${key}=${key === "aws_secret_access_key" ? "" : " "}${value}`;
    if (value === "" || !STATIC_KEYS.includes(key)) return setting;
    return `${indent}${key}:hex=${Buffer.from(value).toString("hex")}\n${setting}`;
  });
  const text = content.includes("\0") ? "" : prepared.join("\n");
  return { text, sections, identityLines, locationLines, malformedHeaders };
}

/**
 * The library cuts a value at a # or ; that follows a space, whereas AWS's CLI keeps it whole. The prepared text
 * therefore has an encoded copy of each static key, which replaces what the library has read.
 */
export function withWholeKeys(parsed: AwsSettings = {}): AwsSettings {
  const settings = { ...parsed };
  for (const key of STATIC_KEYS) {
    const encoded = parsed[`${key}:hex`];
    if (encoded !== undefined) settings[key] = Buffer.from(encoded, "hex").toString();
  }
  return settings;
}

type Section = [name: string, header: string];

function credentialsSection(title: string): Section {
  return [libraryName(title), libraryName(title)];
}

function configSection(title: string): Section {
  const profile = title === "default" ? title : /^profile\s+(["']?)(.+)\1$/.exec(title)?.[2];
  if (profile !== undefined) return [libraryName(profile), `profile ${libraryName(profile)}`];
  // The brackets keep any other section apart from a profile of the same name.
  const name =
    title === INHERITED_SECTION ? title : `[${title.replace(/["']/g, "").replace(/\s+/, " ")}]`;
  return [name, /^(sso-session|services)\s/.test(title) ? title : ""];
}

export function withoutComment(value: string): string {
  return value.replace(/(^|\s+)[#;].*/, "");
}
