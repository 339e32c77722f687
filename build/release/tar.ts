/** Packs a directory with GNU or BSD tar, so that equal content makes an equal file: sorted, with one time and root as the owner. */
import { execFileSync } from "node:child_process";
import { lstatSync, lutimesSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface TarOptions {
  readonly directory: string;
  /** What is packed of the directory; all of it when absent. */
  readonly path?: string;
  readonly outfile: string;
  /** Seconds since 1970, given to every file, also in the directory. */
  readonly time: number;
}

export function packTar({ directory, path = ".", outfile, time }: TarOptions): void {
  // BSD tar, which macOS has, can neither sort the files nor replace their times.
  const paths = pathsBelow(directory, path);
  for (const each of paths) lutimesSync(join(directory, each), time, time);
  const isGnu = execFileSync("tar", ["--version"], { encoding: "utf8" }).includes("GNU tar");
  const owner = isGnu ? ["--owner=0", "--group=0"] : ["--uid=0", "--gid=0"];
  const format = ["--format=ustar", "--numeric-owner", ...owner];
  const files = ["-C", directory, "--no-recursion", "--null", "-T", "-"];
  execFileSync("tar", ["-cf", outfile, ...format, ...files], {
    input: paths.join("\0"),
    // Otherwise macOS adds a file with the extended attributes of each file.
    env: { ...process.env, COPYFILE_DISABLE: "1" },
  });
}

/** Returns `path` and everything below it, sorted by name within each directory. */
function pathsBelow(directory: string, path: string): string[] {
  if (!lstatSync(join(directory, path)).isDirectory()) return [path];
  const names = readdirSync(join(directory, path)).sort();
  return [path, ...names.flatMap((name) => pathsBelow(directory, `${path}/${name}`))];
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
