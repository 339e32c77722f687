/** Byte strings without `Buffer`, which most of `base/bytes.ts` needs and browsers do not have. */
import type { JsonBytes } from "../api/answers/index.ts";
import { exactText } from "../base/bytes.ts";

const encoder = new TextEncoder();

export function compare(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  let at = 0;
  while (at < length && a[at] === b[at]) at++;
  return at < length ? a[at]! - b[at]! : a.length - b.length;
}

export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return compare(bytes.subarray(0, prefix.length), prefix) === 0;
}

export function join(first: Uint8Array, second: Uint8Array): Uint8Array {
  const joined = new Uint8Array(first.length + second.length);
  joined.set(first);
  joined.set(second, first.length);
  return joined;
}

export function toJson(bytes: Uint8Array): JsonBytes {
  return exactText(bytes) ?? { base64: bytes.toBase64() };
}

/** Throws if the base64 is invalid. */
export function fromJson(json: JsonBytes): Uint8Array {
  return typeof json === "string" ? encoder.encode(json) : Uint8Array.fromBase64(json.base64);
}

/** Escapes everything but printable ASCII in a piece of JSON that has no line breaks between tokens. */
export function asciiJson(json: string): string {
  return json.replace(
    /[\x7f-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Quotes a key for an error message, without characters that a terminal would interpret. */
export function quote(key: Uint8Array): string {
  return asciiJson(JSON.stringify(toJson(key.subarray(0, 200))));
}
