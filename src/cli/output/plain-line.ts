/** Joiners after a character outside ASCII, which emoji and several scripts need, and the tags of a regional flag. */
const LIGATURE =
  /(?<=[^\p{ASCII}\p{C}])[\u200c\u200d]|\u{1f3f4}[\u{e0030}-\u{e007a}]{1,7}\u{e007f}/u;
const CONTROL = new RegExp(`(\\t|${LIGATURE.source})|\\p{C}`, "gu");

/** Returns a line of somebody else's text without control characters, which could change the terminal. */
export function plainLine(text: string): string {
  return text.replace(CONTROL, (_, harmless?: string) => harmless ?? "?");
}
