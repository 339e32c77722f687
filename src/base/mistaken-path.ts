/** Recognizes text that is valid as a relative path, but was almost certainly meant as another location. */

/** Returns a description of the mistake, or null. Docker's --env-file, for example, keeps the quotes of a value. */
export function describePathMistake(path: string): string | null {
  const shown = path.replace(/(?<=:\/\/)[^/]*@/g, "***@");
  if (/^\s*["'`‘’“”„]/.test(path)) return `${shown} begins with a quote`;
  // On Windows, C://store is an absolute path.
  if (process.platform === "win32" && /^[a-z]:/i.test(path)) return null;
  const isUrl = /^[^/]*:\/\//.test(path);
  return isUrl ? `${shown} looks like a URL that is not supported here` : null;
}
