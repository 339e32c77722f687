// The files the tidy tests look at.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { repositoryDirectory } from "../support/reference.ts";

export interface SourceFile {
  /** From the repository's root, with slashes. */
  readonly path: string;
  readonly text: string;
}

/** Most rules look at the same files, so each is read once. */
const texts = new Map<string, string>();

function readText(path: string): string {
  if (!texts.has(path)) texts.set(path, readFileSync(join(repositoryDirectory, path), "utf8"));
  return texts.get(path)!;
}

/** TypeScript below a folder (none where there is no such folder); `generated` and tests only when asked for. */
export function sourceFiles(
  folder: string,
  including: { tests?: boolean; generated?: boolean } = {},
): SourceFile[] {
  const root = join(repositoryDirectory, folder);
  if (!existsSync(root)) return [];
  return readdirSync(root, { recursive: true })
    .map((name) => `${folder}/${String(name).split(sep).join("/")}`)
    .filter((path) => /\.tsx?$/.test(path))
    .filter((path) => including.generated || !path.includes("/generated/"))
    .filter((path) => including.tests || !isTestSupport(path))
    .sort()
    .map((path) => ({ path, text: readText(path) }));
}

/** Tests, and what only they import: that stands in folders named testing. */
export function isTestSupport(path: string): boolean {
  return path.endsWith(".test.ts") || path.includes("/testing/");
}

/** What git knows, and new files it would take: text files only. */
export function trackedTextFiles(): SourceFile[] {
  const listed = Bun.spawnSync(["git", "ls-files", "-z"], { cwd: repositoryDirectory });
  const paths = listed.stdout.toString().split("\0");
  const files: SourceFile[] = [];
  for (const path of paths) {
    if (path === "") continue;
    const file = readOrNull(path);
    if (file !== null && !file.includes("\0")) files.push({ path, text: file });
  }
  return files;
}

function readOrNull(path: string): string | null {
  try {
    return readText(path);
  } catch {
    return null;
  }
}
