/** Finds the directory that a file: URL names. */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

/**
 * Returns the directory as Node reads the URL, or null if the URL does not name a local one. Releases up to 0.3.0 used
 * the text after file:// as the path, so a directory with that literal name takes precedence if it exists.
 */
export function directoryOfUrl(url: string): string | null {
  const literal = /^file:\/\/(\/.*)$/.exec(url)?.[1];
  const directory = literal !== undefined && existsSync(literal) ? literal : decoded(url, literal);
  return directory?.replace(/(?<=.)\/+$/, "") ?? null;
}

function decoded(url: string, literal: string | undefined): string | undefined {
  // Node drops a query and a fragment, so two archives whose names differ only there would become one. Such a URL
  // keeps the meaning that it had in earlier releases.
  if (!/^file:\/[^?#]*$/i.test(url)) return literal;
  try {
    decodeURIComponent(url);
    return fileURLToPath(url);
  } catch {
    // A percent sign that does not begin an escape stands for itself.
    return literal;
  }
}
