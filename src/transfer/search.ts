/** Finds a text in keys or values. */
import { equalBytes, utf8, utf8Text } from "../base/bytes.ts";

/** Maximum length of the text in bytes. */
export const SEARCH_BYTES_MAX = 1024;

type Matcher = (bytes: Uint8Array) => boolean;

/**
 * Returns a function that tests whether bytes contain the text, which must not be empty. If the text is not valid
 * UTF-8, `ignoresCase` only affects ASCII letters.
 */
export function matcherOf(text: Uint8Array, ignoresCase: boolean): Matcher {
  const isUnicode = text.some((byte) => byte >= 0x80) && equalBytes(utf8(utf8Text(text)), text);
  if (!ignoresCase || !isUnicode) return byteMatcherOf(text, ignoresCase);
  // Unlike lower case, upper case does not depend on a letter's position in its word.
  const upperCase = (bytes: Uint8Array): Uint8Array => utf8(utf8Text(bytes).toUpperCase());
  const matches = byteMatcherOf(upperCase(text), false);
  return (bytes) => matches(upperCase(bytes));
}

/** Uses the algorithm of Knuth, Morris and Pratt, so its time is linear for any input. Only ASCII has a case here. */
function byteMatcherOf(text: Uint8Array, ignoresCase: boolean): Matcher {
  const folded = Uint8Array.from({ length: 256 }, (_, byte) =>
    ignoresCase && byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte,
  );
  const wanted = Uint8Array.from(text, (byte) => folded[byte]!);
  /** For each length of a partial match, the length that still matches after a mismatch. */
  const fallback = new Uint32Array(wanted.length + 1);
  const advance = (matched: number, byte: number): number => {
    let length = matched;
    while (length > 0 && wanted[length] !== byte) length = fallback[length]!;
    return wanted[length] === byte ? length + 1 : 0;
  };
  for (let at = 1; at < wanted.length; at++) fallback[at + 1] = advance(fallback[at]!, wanted[at]!);
  return (bytes) => {
    for (let at = 0, matched = 0; at < bytes.length; at++) {
      matched = advance(matched, folded[bytes[at]!]!);
      if (matched === wanted.length) return true;
    }
    return false;
  };
}
