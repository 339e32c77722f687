// The scripts `prepare` and, with --pack, `prepack`. Package managers build a git dependency in different ways:
//
//   npm      `npm install` in a temporary clone, then `prepare`; also `prepare` for `npm install ../cairn`
//   pnpm     `npm install` in a temporary clone, then `prepack`
//   Yarn 1   `yarn install` in a temporary clone, which runs `prepare`
//   Yarn 2+  `npm install` and `npm pack` in a temporary clone
//   Bun      `prepare` in the project's node_modules
//
// All of them need one package with the executable inside. Only a user's own `npm pack` writes a package for each
// platform, and `npm install` or `bun install` inside of a clone builds nothing.
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, sep } from "node:path";
import { fileURLToPath } from "node:url";

const root = realpathSync(join(dirname(fileURLToPath(import.meta.url)), "..", ".."));
const { env } = process;
const isNpm = env.npm_execpath?.endsWith("npm-cli.js") === true;
const isBun = basename(env.npm_execpath ?? "").startsWith("bun");

function build(mode, cwd = root) {
  // Yarn takes the name of the packed file from the standard output.
  const options = { cwd, stdio: ["ignore", 2, 2] };
  execFileSync(process.execPath, ["build/setup.mjs", "--any-bun"], options);
  const bun = join(cwd, "node_modules", "bun", "bin", "bun.exe");
  execFileSync(bun, ["build/package/main.ts", mode], options);
}

/**
 * Builds in a temporary copy, as the other package managers do. The compiler and the bundler do not treat files below
 * node_modules as sources, and the development packages should not stay in the user's project.
 */
function buildInCopy() {
  const copy = mkdtempSync(join(tmpdir(), "cairn-build-"));
  try {
    cpSync(root, copy, { recursive: true, filter: (path) => path !== join(root, "node_modules") });
    build("--whole", copy);
    cpSync(join(copy, "lib"), join(root, "lib"), { recursive: true });
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

if (process.argv.includes("--pack")) {
  const isForYarn = env.BERRY_BIN_FOLDER !== undefined;
  const isRelease = isNpm && ["pack", "publish"].includes(env.npm_command) && !isForYarn;
  build(isRelease ? "--release" : "--whole");
} else if (!(isNpm || isBun) || realpathSync(env.npm_config_local_prefix) !== root) {
  if (root.split(sep).includes("node_modules")) buildInCopy();
  else build("--whole");
} else if (isBun) {
  // Older versions write this file in spite of bunfig.toml, and it would then hide changes of package-lock.json.
  rmSync(join(root, "bun.lock"), { force: true });
}
