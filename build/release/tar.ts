/** Packs a directory by GNU tar, so that equal content makes an equal file: sorted, with one time and root as the owner. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface TarOptions {
  readonly directory: string;
  /** What is packed of the directory; all of it when absent. */
  readonly path?: string;
  readonly outfile: string;
  /** Seconds since 1970, given to every file. */
  readonly time: number;
}

export function packTar(options: TarOptions): void {
  execFileSync("tar", [
    "--create",
    `--file=${options.outfile}`,
    `--directory=${options.directory}`,
    "--format=ustar",
    "--sort=name",
    "--numeric-owner",
    "--owner=0",
    "--group=0",
    `--mtime=@${options.time}`,
    options.path ?? ".",
  ]);
}

/** Gives every file the mode 644 or 755, so that the umask of the checkout or the build does not affect an archive. */
export function normalizeModes(directory: string): void {
  execFileSync("chmod", ["-R", "u=rwX,go=rX,g-s", directory]);
}

/** Runs `use` with an empty directory, and removes the directory afterwards. */
export function inTemporaryDirectory<T>(use: (directory: string) => T): T {
  const directory = mkdtempSync(join(tmpdir(), "cairn-release-"));
  try {
    return use(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
