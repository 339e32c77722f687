/**
 * Makes characters visible that a browser would hide, or that change the order of others. Otherwise
 * different texts could look alike.
 */
const HIDDEN = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/gu;
const CONTROL_PICTURES = 0x2400;
const DELETE = 0x7f;

export function visible(text: string): string {
  return text.replace(HIDDEN, (character) => {
    const code = character.charCodeAt(0);
    if (character === "\n" || character === "\t") return character;
    if (code < 0x20) return String.fromCharCode(CONTROL_PICTURES + code);
    return code === DELETE ? "\u2421" : unicodeEscape(character);
  });
}

/** Returns a text on one line. */
export function visibleLine(text: string): string {
  return visible(text).replace(/[\n\t]/g, (character) =>
    character === "\n" ? "\u240a" : "\u2409",
  );
}

/** Backslashes that look like the start of an escape, and spaces that cannot be counted by eye. */
const AMBIGUOUS_BYTES = /\\(?=x[0-9a-f]{2}|u[0-9a-f]{4}|u\{)| {2,}|^ | $/gi;
/** Other spaces, characters without a glyph, and the pictures that stand for control characters. */
const AMBIGUOUS_CHARACTERS = /(?! )[\p{Zs}\p{Default_Ignorable_Code_Point}\u2400-\u2421]/u;
/** Joiners and variation selectors are kept within an emoji, because they change its look. */
const EMOJI =
  /\p{Extended_Pictographic}(?:\ufe0f|\p{Emoji_Modifier})?(?:\u200d(?=\p{Extended_Pictographic}))?/u;
const ESCAPED = new RegExp(`${EMOJI.source}|(${AMBIGUOUS_CHARACTERS.source})`, "gu");

/** Returns a name on one line. Unlike in a value, whatever could be mistaken for another name is escaped. */
export function visibleName(text: string): string {
  const escaped = text
    .replace(AMBIGUOUS_BYTES, (found) => (found === "\\" ? "\\x5c" : "\\x20".repeat(found.length)))
    .replace(ESCAPED, (found, character) => (character ? unicodeEscape(character) : found));
  return visibleLine(escaped);
}

function unicodeEscape(character: string): string {
  const digits = character.codePointAt(0)!.toString(16).padStart(4, "0");
  return digits.length > 4 ? `\\u{${digits}}` : `\\u${digits}`;
}
