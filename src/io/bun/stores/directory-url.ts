/** Finds the directory that a file: URL names. */
import { stat } from "node:fs/promises";
import { fileURLToPath } from "node:url";

/** Errors that are a file system's response about a path, as opposed to its failure to respond. */
const NOT_FOUND_CODES = ["ENOENT", "ENOTDIR", "EACCES", "EPERM", "ELOOP", "ENAMETOOLONG"];

/** Returns the directory as Node reads the URL, or null if the URL does not name a local one. It accesses no file. */
export function directoryOfUrl(url: string): string | null {
  return withoutFinalSlash(decoded(url, literalPathOf(url)));
}

/** Returns the directory that the URL named up to release 0.3.0, or null if that is the same one. */
export function undecodedDirectoryOf(url: string): string | null {
  const literal = withoutFinalSlash(literalPathOf(url));
  return literal === directoryOfUrl(url) ? null : literal;
}

/** Returns the directory of a file: URL. The undecoded one takes precedence if it exists. */
export async function findDirectory(url: string): Promise<string> {
  const literal = undecodedDirectoryOf(url);
  const isFound = literal !== null && (await stat(literal).catch(nullIfNotFound)) !== null;
  return isFound ? literal : directoryOfUrl(url)!;
}

/** Rethrows other errors, such as the timeout of a soft mount. */
export function nullIfNotFound(error: NodeJS.ErrnoException): null {
  if (NOT_FOUND_CODES.includes(error.code ?? "")) return null;
  throw error;
}

function literalPathOf(url: string): string | undefined {
  return /^file:\/\/(\/.*)$/.exec(url)?.[1];
}

function withoutFinalSlash(path: string | undefined): string | null {
  return path?.replace(/(?<=.)\/+$/, "") ?? null;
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
