/**
 * Compiles the one executable. It is minified except for its names, with bytecode and source map; neither .env nor
 * bunfig.toml of the directory it is started in are read, and code is never generated from strings.
 */
import { mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Target } from "./targets.ts";

const root = join(import.meta.dir, "..");
const dist = join(root, "dist");
/** Folder for the source maps of the last compilation. The executable contains them, too. */
export const mapDirectory = join(dist, "maps");

/**
 * Constants of every bundle that runs a member. Bun would replace `__dirname` and `__filename` in CommonJS packages
 * with paths of the machine that builds, and builds in different folders would differ. The packages only use them to
 * start worker threads from their own files, which a bundle does not have.
 */
export const BUNDLE_CONSTANTS: Record<string, string> = {
  "process.env.NODE_ENV": '"production"',
  __dirname: '"/$bunfs"',
  __filename: '"/$bunfs/main.js"',
};

/** Compiles for a platform, or for that of this machine, and returns the path of the file. */
export function compileExecutable(target: Target | null): string {
  const ownFile = process.platform === "win32" ? "cairn.exe" : "cairn";
  const outfile = join(dist, target === null ? ownFile : target.file);
  const args = [
    "build",
    join(root, "src", "cli", "executable.ts"),
    join(root, "src", "cli", "main.ts"),
    "--compile",
    // Identifiers are kept, because profiles and stack traces take their function names from them.
    "--minify-syntax",
    "--minify-whitespace",
    "--sourcemap",
    "--bytecode",
    "--splitting",
    "--format=esm",
    // Without Bun's own tools: package manager, bundler, test runner.
    "--trim",
    "--no-compile-autoload-dotenv",
    "--no-compile-autoload-bunfig",
    ...Object.entries(BUNDLE_CONSTANTS).flatMap(([name, value]) => [
      "--define",
      `${name}=${value}`,
    ]),
    // Like etcd's programs, connections without a CA file trust the authorities of the system.
    "--compile-exec-argv=--disallow-code-generation-from-strings=strict --use-system-ca",
    `--outfile=${outfile}`,
  ];
  if (target !== null) args.push(`--target=${target.name}`);
  const run = Bun.spawnSync([process.execPath, ...args], { cwd: root, stdio: ["ignore", 2, 2] });
  if (run.exitCode !== 0) throw new Error(`build: compiling ${outfile} failed`);
  moveMaps();
  return outfile;
}

function moveMaps(): void {
  rmSync(mapDirectory, { recursive: true, force: true });
  mkdirSync(mapDirectory);
  for (const name of readdirSync(dist).filter((file) => file.endsWith(".map"))) {
    renameSync(join(dist, name), join(mapDirectory, name));
  }
}
