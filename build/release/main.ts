/**
 * `npm run release` writes what users of etcd download to dist/release: an archive for each platform, which npm can
 * also install, archives with etcd's name and layout, packages for Debian and Fedora, an installer, container images,
 * a bill of materials, and the checksums of all files.
 *
 *   --local      only for the platform of this machine, with the C library that is installed on it
 *   --aot        adds the AOT executable to --local; a complete release on Linux x64 always has it
 *   --libc DIR   takes the images' C library from the libc6 packages in DIR instead of downloading them with apt
 *
 * The same commit and C library give the same files in any folder. All timestamps are that of the commit.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  chmodSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { ETCD_VERSION } from "../../src/base/version.ts";
import { buildAot } from "../aot.ts";
import { bundledPackages } from "../bundled.ts";
import { compileExecutable } from "../executable.ts";
import { NOTICES, notices } from "../notices.ts";
import { writeLib } from "../package/libraries.ts";
import { archiveManifest, type Manifest, toJson } from "../package/manifests.ts";
import { AOT_TARGET, isOwn, OTHER_NAMES, TARGETS, type Target } from "../targets.ts";
import { billOfMaterials } from "./bill-of-materials.ts";
import {
  type Architecture,
  downloadCLibraries,
  installedCLibrary,
  packagedCLibrary,
} from "./c-library.ts";
import { buildImage, type Image, writeImageArchive } from "./oci-image.ts";
import { writeSystemPackages } from "./system-packages.ts";
import { inTemporaryDirectory, normalizeModes, packTar } from "./tar.ts";

const root = join(import.meta.dir, "..", "..");
const dist = join(root, "dist");
const release = join(dist, "release");
const manifest: Manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const { version } = manifest;
const git = (...args: string[]) => execFileSync("git", args, { cwd: root, encoding: "utf8" });
const time = Number(git("log", "-1", "--format=%ct"));
const { values: flags } = parseArgs({
  options: { local: { type: "boolean" }, aot: { type: "boolean" }, libc: { type: "string" } },
});

/** A folder that holds the executable as `etcd`, its other names as links to it, and the npm package around them. */
function fillFolder(folder: string, executable: string): void {
  mkdirSync(folder);
  const isWindows = executable.endsWith(".exe");
  const program = join(folder, isWindows ? "etcd.exe" : "etcd");
  copyFileSync(executable, program);
  chmodSync(program, 0o755);
  if (!isWindows) for (const link of OTHER_NAMES) symlinkSync("etcd", join(folder, link));
  // In the archive this page lies beside the folders that it links to.
  const readme = readFileSync(join(import.meta.dir, "archive-readme.md"), "utf8");
  writeFiles(folder, {
    ...legalTexts,
    "package.json": toJson(archiveManifest(manifest)),
    "README.md": readme.replaceAll("../../", ""),
  });
  for (const each of [
    "deploy",
    "docs",
    "examples",
    "lib",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "SECURITY.md",
  ]) {
    cpSync(join(root, each), join(folder, each), { recursive: true });
  }
}

function writeFiles(folder: string, texts: Record<string, string>): void {
  for (const [file, text] of Object.entries(texts)) writeFileSync(join(folder, file), text);
}

/** Packs a folder into the release under the folder's name. */
function writeArchive(folder: string): void {
  const tar = `${folder}.tar`;
  normalizeModes(folder);
  packTar({ directory: dirname(folder), path: basename(folder), outfile: tar, time });
  writeFileSync(join(release, `${basename(tar)}.gz`), gzipSync(readFileSync(tar), { level: 9 }));
}

/** Writes the files for a platform. Returns its image, if it has one. */
function writeFor(target: Target, executable: string, work: string): Image | null {
  const folder = join(work, target.file.replace("cairn", `cairn-v${version}`).replace(".exe", ""));
  fillFolder(folder, executable);
  writeArchive(folder);
  if (target.os !== "linux") return null;
  const { cpu } = target;
  writeSystemPackages({ release: folder, version, cpu, time, work, outDirectory: release });
  const architecture = cpu === "x64" ? "amd64" : cpu;
  // kubespray and similar tools derive the names of the file and of its folder from etcd's version.
  const asEtcd = join(work, `etcd-v${ETCD_VERSION}-linux-${architecture}`);
  mkdirSync(asEtcd);
  // These are copies, because scripts extract single programs, which fails for a link.
  for (const name of ["etcd", "etcdctl", "etcdutl"]) copyFileSync(executable, join(asEtcd, name));
  writeFiles(asEtcd, legalTexts);
  writeArchive(asEtcd);
  if (libcPackages === null && !isOwn(target)) {
    console.error(`release: no image for ${architecture}, because apt-get is missing; use --libc`);
    return null;
  }
  return writeImage(executable, architecture, work);
}

/** Writes the archive and the image of the AOT executable. No installer or package selects their names. */
async function writeAot(): Promise<void> {
  const aot = await buildAot();
  if (aot.packages.some((each) => !packages.some((listed) => Bun.deepEquals(each, listed)))) {
    throw new Error("the AOT executable has a package that the bill of materials lacks");
  }
  inTemporaryDirectory((work) => {
    const folder = join(work, `cairn-v${version}-linux-amd64-aot`);
    fillFolder(folder, aot.executable);
    const warning =
      "**This is the experimental AOT executable.** " +
      "See [Choose an executable](docs/getting-started/installing.md#choose-an-executable).";
    const readme = readFileSync(join(folder, "README.md"), "utf8");
    writeFiles(folder, { "README.md": readme.replace("\n", `\n\n${warning}\n`) });
    writeArchive(folder);
    writeImage(aot.executable, "amd64", work, "-aot");
  });
}

function writeImage(
  executable: string,
  architecture: Architecture,
  work: string,
  suffix = "",
): Image {
  const cLibrary =
    libcPackages === null
      ? installedCLibrary(executable, architecture)
      : packagedCLibrary(libcPackages, architecture, join(work, "libc"));
  const bill = billOfMaterials(version, packages, cLibrary.origin);
  const documents = { ...legalTexts, "cairn.cdx.json": bill };
  const common = { version: version + suffix, time };
  const image = buildImage({ executable, cLibrary, documents, architecture, ...common });
  const outfile = join(release, `cairn-v${version}-image-linux-${architecture}${suffix}.tar`);
  writeImageArchive([image], { ...common, outfile });
  return image;
}

/** Returns the directory with the packages of the C library, or null if the installed library is used. */
function findLibcPackages(): string | null {
  if (flags.libc !== undefined) return flags.libc;
  if (flags.local || Bun.which("apt-get") === null) return null;
  const directory = join(dist, "libc");
  rmSync(directory, { recursive: true, force: true });
  downloadCLibraries(directory);
  return directory;
}

function writeSums(): void {
  const lines = readdirSync(release)
    .sort()
    .map((file) => {
      const sum = createHash("sha256").update(readFileSync(join(release, file)));
      return `${sum.digest("hex")}  ${file}\n`;
    });
  writeFileSync(join(release, "SHA256SUMS"), lines.join(""));
}

// The system packages record the modes of the files and directories that are created for them.
process.umask(0o022);
rmSync(release, { recursive: true, force: true });
mkdirSync(release, { recursive: true });
const libcPackages = findLibcPackages();
await writeLib();
const own = compileExecutable(null);
const packages = bundledPackages();
const legalTexts = {
  LICENSE: readFileSync(join(root, "LICENSE"), "utf8"),
  [NOTICES]: notices(packages),
};
const images = TARGETS.filter((target) => isOwn(target) || !flags.local).flatMap((target) => {
  const executable = isOwn(target) ? own : compileExecutable(target);
  return inTemporaryDirectory((work) => writeFor(target, executable, work)) ?? [];
});
if (images.length > 1) {
  writeImageArchive(images, {
    version,
    time,
    outfile: join(release, `cairn-v${version}-image.tar`),
  });
}
if (flags.aot || (!flags.local && isOwn(AOT_TARGET))) await writeAot();
else if (!flags.local)
  console.error("release: no AOT executable, because it is built on Linux x64");
writeFileSync(join(release, `cairn-v${version}.cdx.json`), billOfMaterials(version, packages));
copyFileSync(join(import.meta.dir, "install.sh"), join(release, "install.sh"));
writeSums();
console.error(
  `release: ${readdirSync(release).length} files in dist/release. To install: sh dist/release/install.sh`,
);
