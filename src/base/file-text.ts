/** Decodes a text file as UTF-8, and drops its byte order mark. Throws for any other encoding. */
export function fileText(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new Error("the file is not text in UTF-8; save it as UTF-8");
  }
}
