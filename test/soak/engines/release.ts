/** The release that engines run: the folder of an unpacked one, or one that is made now. */
import { cpSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { installedCLibrary } from "../../../build/release/c-library.ts";
import { buildImage, writeImageArchive } from "../../../build/release/oci-image.ts";
import { PREVIOUS_VERSION } from "../../../src/base/version.ts";
import { previousProgram } from "../../e2e/chart/previous-release.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { base, runOrThrow } from "./machines.ts";

const made = join(repositoryDirectory, "dist", "release");

export function unpackedRelease(given: string | undefined): string {
  if (given !== undefined) return resolve(given);
  runOrThrow([
    process.execPath,
    join(repositoryDirectory, "build", "release", "main.ts"),
    "--local",
  ]);
  const folder = join(base, "release");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const names = readdirSync(made);
  const archive = names.find((name) => /^cairn-.*\.tar\.gz$/.test(name))!;
  // Beside the folder, as a user has downloaded them.
  for (const name of names.filter((each) => each.startsWith("cairn-"))) {
    cpSync(join(made, name), join(base, name));
  }
  runOrThrow(["tar", "-xzf", join(made, archive), "-C", folder, "--strip-components=1"]);
  return folder;
}

export function writePreviousImage(outfile: string): void {
  const executable = previousProgram();
  const architecture = process.arch === "x64" ? "amd64" : "arm64";
  const cLibrary = installedCLibrary(executable, architecture);
  const common = { version: PREVIOUS_VERSION, time: 0 };
  const image = buildImage({ executable, cLibrary, documents: {}, architecture, ...common });
  writeImageArchive([image], { ...common, outfile });
}
