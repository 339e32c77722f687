/** Keeps a member from starting empty beside data of another kind, which the program would take for lost. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { memberPaths } from "../../base/member-paths.ts";
import { describePathMistake } from "../../base/mistaken-path.ts";
import { warnOnce } from "../index.ts";
import { MemberError } from "./member-error.ts";

export function isDataDirectory(path: string): boolean {
  return existsSync(memberPaths(path, "").databasePath);
}

export function isArchive(path: string): boolean {
  return existsSync(join(path, "archive")) && existsSync(join(path, "timelines"));
}

/** Throws a TypeError if a mistaken location would become a new directory. A store that is already there must open. */
export function checkPath(name: string, path: string, hasStore = isDataDirectory): void {
  if (/^\$[{(]/.test(path)) warnOnce(`${name} ${path} is taken as a local path, not as a variable`);
  const mistake = describePathMistake(path);
  if (mistake === null) return;
  const advice = "if you do mean a local directory of that name, begin it with ./";
  if (!hasStore(path)) throw new TypeError(`${name} ${mistake}; ${advice}`);
  warnOnce(`${name} ${mistake}, so its data is on this machine, below ${resolve()}; ${advice}`);
}

/** Throws a MemberError if the flags name an archive as the data directory, or a data directory as the archive. */
export function checkDirectories(flags: Readonly<Record<string, string>>): void {
  const data = flags["data-dir"] ? resolve(flags["data-dir"]) : null;
  const archive = directoryOf(flags.archive ?? "");
  if (data === archive) return;
  if (data !== null && isArchive(data)) {
    const text = `${data} contains an archive, which only startMember({ archive }) opens`;
    report(text, isDataDirectory(data));
  }
  // A member that has its data must start while the archive's file system hangs.
  if (archive !== null && !(data !== null && isDataDirectory(data)) && isDataDirectory(archive)) {
    const text = `${archive} is a data directory, which only open() and startMember({ dataDir }) open`;
    report(text, isArchive(archive));
  }
}

/** Earlier releases have put both kinds into one directory, and each of them must still open. */
function report(text: string, hasBothKinds: boolean): void {
  if (!hasBothKinds) throw new MemberError(text);
  warnOnce(`${text}; this member uses the other store in that directory`);
}

function directoryOf(archiveUrl: string): string | null {
  try {
    return resolve(fileURLToPath(archiveUrl));
  } catch {
    // This is a bucket, or an invalid URL that the member reports.
    return null;
  }
}
