/** Maximum length of the API version that a client reports. */
const LENGTH_MAX = 64;

/** Shortens the version, because it becomes a label that /metrics keeps and repeats for ever. */
export function versionLabel(version: string): string {
  // The characters are copied, because a slice would keep the whole header in memory.
  return version.length <= LENGTH_MAX ? version : [...version.slice(0, LENGTH_MAX)].join("");
}
