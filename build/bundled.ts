/**
 * The npm packages in an executable, read from its source map: the map names every file that went into the bundle,
 * so nothing is listed that was left out, and nothing is forgotten. The runtime's parts are in runtime-components.ts.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { mapDirectory } from "./executable.ts";

export interface BundledPackage {
  readonly name: string;
  readonly version: string;
  /** SPDX expression. */
  readonly license: string;
  /** Empty if the package has no license file. */
  readonly licenseText: string;
}

const LICENSE_FILE = /^(licen[cs]e|copying|notice)/i;

const root = join(import.meta.dir, "..");

/** Returns the packages that the last compilation put into the executable. */
export function bundledPackages(): BundledPackage[] {
  const sources = readdirSync(mapDirectory).flatMap((name) => {
    const map = JSON.parse(readFileSync(join(mapDirectory, name), "utf8")) as { sources: string[] };
    return map.sources;
  });
  return packagesOf(sources);
}

/** Returns the packages that these files belong to. */
export function packagesOf(sources: readonly string[]): BundledPackage[] {
  const directories = new Set<string>();
  for (const source of sources) {
    const found = source.match(/^.*node_modules\/(?:@[^/]+\/)?[^/]+/);
    if (found !== null) directories.add(found[0].slice(found[0].indexOf("node_modules/")));
  }
  return [...directories].sort().map((directory) => readPackage(join(root, directory)));
}

function readPackage(directory: string): BundledPackage {
  const manifest = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
  const files = readdirSync(directory)
    .filter((file) => LICENSE_FILE.test(file))
    .sort();
  const texts = files.map((file) => readFileSync(join(directory, file), "utf8").trim());
  return {
    name: manifest.name,
    version: manifest.version,
    license: manifest.license ?? "NOASSERTION",
    licenseText: texts.join("\n\n"),
  };
}
