/**
 * Makes what `npm` packs of this repository:
 *
 *   --whole     `lib` with the executable for this machine in it, for a git install
 *   --release   `lib`, a package for each platform with its executable, and a package.json without the tools; `npm pack`
 *               runs this first, and restore.mjs at the end. With --os and --cpu, npm's own flags, it makes the package of
 *               one platform only, which has glibc unless --libc=musl is given.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { bundledPackages } from "../bundled.ts";
import { compileExecutable } from "../executable.ts";
import { writeMemberThread } from "../member-thread.ts";
import { NOTICES, notices } from "../notices.ts";
import { isOwn, PACKAGE_TARGETS, platformOf, type Target } from "../targets.ts";
import { lib, writeLib } from "./libraries.ts";
import { type Manifest, mainManifest, platformManifest, toJson } from "./manifests.ts";

const root = join(import.meta.dir, "..", "..");
const manifestPath = join(root, "package.json");
const { npm_config_os, npm_config_cpu, npm_config_libc, npm_config_pack_destination } = process.env;

function isWanted({ os, cpu, libc }: Target): boolean {
  if ((npm_config_os ?? npm_config_cpu ?? npm_config_libc) === undefined) return true;
  const hasLibc = (npm_config_libc === "musl") === (libc === "musl");
  return (npm_config_os ?? os) === os && (npm_config_cpu ?? cpu) === cpu && hasLibc;
}

async function packPlatform(manifest: Manifest, target: Target): Promise<void> {
  const folder = join(root, "dist", "package", platformOf(target));
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const name = target.os === "win32" ? "cairn.exe" : "cairn";
  copyFileSync(compileExecutable(isOwn(target) ? null : target), join(folder, name));
  await writeMemberThread(folder);
  copyFileSync(join(root, "LICENSE"), join(folder, "LICENSE"));
  writeFileSync(join(folder, NOTICES), notices(bundledPackages()));
  writeFileSync(join(folder, "package.json"), toJson(platformManifest(manifest, target)));
  const npm = process.env.npm_execpath;
  const [command, first] = npm === undefined ? ["npm", []] : ["node", [npm]];
  const destination = resolve(root, npm_config_pack_destination ?? ".");
  execFileSync(command, [...first, "pack", folder, `--pack-destination=${destination}`], {
    stdio: ["ignore", 2, "inherit"],
  });
  rmSync(folder, { recursive: true });
}

const manifest: Manifest = JSON.parse(readFileSync(manifestPath, "utf8"));
switch (process.argv[2]) {
  case "--whole":
    await writeLib();
    copyFileSync(
      compileExecutable(null),
      join(lib, process.platform === "win32" ? "cairn.exe" : "cairn"),
    );
    await writeMemberThread(lib);
    writeFileSync(join(lib, NOTICES), notices(bundledPackages()));
    break;
  case "--release":
    for (const target of PACKAGE_TARGETS.filter(isWanted)) await packPlatform(manifest, target);
    await writeLib();
    writeFileSync(join(lib, NOTICES), notices(bundledPackages()));
    copyFileSync(manifestPath, join(root, "dist", "package.json"));
    writeFileSync(manifestPath, toJson(mainManifest(manifest)));
}
