/**
 * Finds the executable. A git install, a release archive and a clone have it inside of the package `cairn-kv`. With the
 * files of `npm pack`, it is in a package for the platform, which the project installs beside `cairn-kv`.
 *
 * This code may have been bundled into a program, so it resolves the package by name instead of using relative paths.
 */
import { readFileSync, realpathSync, statSync } from "node:fs";
import nodeModule from "node:module";
import { dirname, join } from "node:path";
import { MemberError } from "./member-error.ts";

const SUFFIX = process.platform === "win32" ? ".exe" : "";
const PLATFORM = `${process.platform}-${process.arch}`;

/** Returns the path of the executable for this platform, or throws an error that says how to get it. */
export function executablePath(): string {
  // A bundler that writes CommonJS leaves this undefined.
  const own: string | undefined = import.meta.url;
  const places = own?.endsWith(".ts") ? ["dist/cairn"] : ["lib/cairn", "etcd"];
  // The working directory is left out, because whoever controls it could supply the executable.
  return findExecutable([own, process.argv[1]], places);
}

/** `origins` are the files from which packages are resolved, and `places` are relative to the package `cairn-kv`. */
export function findExecutable(
  origins: readonly (string | undefined)[],
  places: readonly string[],
): string {
  const main = findManifest("cairn-kv", origins);
  if (main === undefined) {
    throw new MemberError(
      "cannot find the package cairn-kv, which contains the executable. A bundled program " +
        "needs cairn-kv in a node_modules directory next to the bundle or in a parent directory",
    );
  }
  const paths = places.map((place) => join(dirname(main), `${place}${SUFFIX}`));
  const own = paths.find((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
  if (own !== undefined) return own;

  const name = `@cairn-kv/${PLATFORM}`;
  const version = versionOf(main);
  const advice = `Install cairn-kv-${PLATFORM}-${version}.tgz, which "npm pack" creates in cairn's repository`;
  const platform = findManifest(name, [main, ...origins]);
  if (platform === undefined) {
    throw new MemberError(`cairn's executable for ${PLATFORM} is not installed. ${advice}`);
  }
  if (versionOf(platform) !== version) {
    throw new MemberError(
      `${name} has version ${versionOf(platform)}, but cairn-kv has version ${version}. ${advice}`,
    );
  }
  return join(dirname(platform), `cairn${SUFFIX}`);
}

function findManifest(name: string, origins: readonly (string | undefined)[]): string | undefined {
  // Bundlers replace a call of `createRequire` that they recognize with their own module table.
  const requireFrom = Reflect.get(nodeModule, "createRequire");
  for (const origin of origins) {
    if (origin === undefined) continue;
    try {
      const path = realpathSync(origin.startsWith("file:") ? new URL(origin) : origin);
      return requireFrom(path).resolve(`${name}/package.json`);
    } catch {
      // The package is not visible from this file, or a bundler has made up the file's name.
    }
  }
  return undefined;
}

function versionOf(manifestPath: string): string {
  return JSON.parse(readFileSync(manifestPath, "utf8")).version;
}
