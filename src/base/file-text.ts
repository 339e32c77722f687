/** Decodes a text file as UTF-8, and drops its byte order mark. Throws for any other encoding. */
export function fileText(bytes: Uint8Array, subject = "the file"): string {
  const problem = `${subject} is not text in UTF-8; save it as UTF-8`;
  // Zero bytes are valid UTF-8, but occur in no text. UTF-16 without a byte order mark has them.
  if (bytes.includes(0)) throw new Error(problem);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new Error(problem);
  }
}
