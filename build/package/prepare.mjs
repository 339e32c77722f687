// The scripts `prepare` and, with --pack, `prepack`. Package managers build a git dependency in different ways:
//
//   npm      `npm install` in a temporary clone, then `prepare`; also `prepare` for `npm install ../cairn`
//   pnpm     `npm install` in a temporary clone, then `prepack`
//   Yarn 1   `yarn install` in a temporary clone, which runs `prepare`
//   Yarn 2+  `npm install` and `npm pack` in a temporary clone
//   Bun      `prepare` in the project's node_modules
//
// All of them need one package with the executable inside. Only a user's own `npm pack` writes a package for each
// platform, and `npm install` inside of a clone builds nothing.
import { execFileSync } from "node:child_process";
import { realpathSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = realpathSync(join(dirname(fileURLToPath(import.meta.url)), "..", ".."));
const { env } = process;
const isNpm = env.npm_execpath?.endsWith("npm-cli.js") === true;

function build(mode) {
  // Yarn takes the name of the packed file from the standard output.
  const options = { cwd: root, stdio: ["ignore", 2, 2] };
  execFileSync(process.execPath, ["build/setup.mjs"], options);
  const bun = join(root, "node_modules", ".bin", process.platform === "win32" ? "bun.cmd" : "bun");
  execFileSync(bun, ["build/package/main.ts", mode], options);
}

if (process.argv.includes("--pack")) {
  const isForYarn = env.BERRY_BIN_FOLDER !== undefined;
  const isRelease = isNpm && ["pack", "publish"].includes(env.npm_command) && !isForYarn;
  build(isRelease ? "--release" : "--whole");
} else if (!isNpm || realpathSync(env.npm_config_local_prefix) !== root) {
  build("--whole");
  // Bun builds in place, where the tools would stay in the user's project.
  if (basename(dirname(root)) === "node_modules") {
    for (const name of ["node_modules", "dist"]) rmSync(join(root, name), { recursive: true });
  }
}
