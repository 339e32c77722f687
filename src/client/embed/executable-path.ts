/**
 * Finds the executable. A git install, a release archive and a clone have it inside of the package `cairn-kv`. With the
 * files of `npm pack`, it is in a package for the platform, which the project installs beside `cairn-kv`.
 *
 * This code may have been bundled into a program, so it resolves the package by name instead of using relative paths.
 */
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import nodeModule from "node:module";
import { dirname, join, sep } from "node:path";
import { CAIRN_VERSION } from "../../base/version.ts";
import { MemberError } from "./member-error.ts";
import { checkOwners, embeddedScript, executableDirectory } from "./single-executable.ts";
import { referToTracedFiles } from "./traced-files.ts";

const SUFFIX = process.platform === "win32" ? ".exe" : "";
const PLATFORM = `${process.platform}-${process.arch}`;
const PACKAGED = /^(?:linux-(?:x64|arm64)|darwin-arm64|win32-x64)$/;

const TRACING_ADVICE =
  "If file tracing has left it out of a deployment, add it; in Next.js, set outputFileTracingIncludes: " +
  '{ "/**": ["./node_modules/cairn-kv/package.json", "./node_modules/@cairn-kv/**"] }';

const LAYER_ADVICE =
  'On Lambda, the function needs a layer: fill it with "npm install --prefix layer/nodejs" and both packed files';

/** Frameworks that trace files also deploy to Lambda, so their advice applies there too. */
function deploymentAdvice(): string {
  return process.env.LAMBDA_TASK_ROOT ? `${LAYER_ADVICE}. ${TRACING_ADVICE}` : TRACING_ADVICE;
}

// A bundler that writes CommonJS leaves `import.meta` empty, and the main script may be a host's, such as Lambda's.
const OWN_FILE: string | undefined =
  import.meta.url ?? (typeof __filename === "string" ? __filename : undefined);

/** The working directory is left out, because whoever controls it could supply the executable. */
function origins(): (string | undefined)[] {
  return [OWN_FILE, process.argv[1]];
}

/** Returns the path of the executable for this platform, or throws an error that says how to get it. */
export function executablePath(): string {
  // This is never true, but keeps bundlers from removing the function.
  if (process.pid < 0) referToTracedFiles(process.title);
  const path = findExecutable(
    origins(),
    OWN_FILE?.endsWith(".ts") ? ["dist/cairn"] : ["lib/cairn", "etcd"],
  );
  const directory = executableDirectory();
  if (directory !== null) checkOwners(directory, path);
  return path;
}

/** Returns the version of the package on disk, which an upgrade may have changed since this code was loaded. */
export function installedVersion(): string {
  return embeddedScript() === null ? versionOf(mainManifest(origins())) : CAIRN_VERSION;
}

/** `origins` are the files from which packages are resolved, and `places` are relative to the package `cairn-kv`. */
export function findExecutable(
  origins: readonly (string | undefined)[],
  places: readonly string[],
  isMusl: () => boolean = runsOnMusl,
): string {
  const main = mainManifest(origins);
  const paths = places.map((place) => join(dirname(main), `${place}${SUFFIX}`));
  const own = paths.find((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
  if (own !== undefined) return own;

  // The package for the other C library is tried too, because a system can have both.
  const platforms = [PLATFORM, `${PLATFORM}-musl`];
  if (isMusl()) platforms.reverse();
  const version = versionOf(main);
  const advice = `Install cairn-kv-${platforms[0]}-${version}.tgz, which "npm pack" creates in cairn's repository`;
  for (const platform of platforms) {
    const name = `@cairn-kv/${platform}`;
    const manifest = findManifest(name, [main, ...origins]);
    if (manifest === undefined) continue;
    if (versionOf(manifest) !== version) {
      throw new MemberError(
        `${name} has version ${versionOf(manifest)}, but cairn-kv has version ${version}. ${advice}`,
      );
    }
    return join(dirname(manifest), `cairn${SUFFIX}`);
  }
  if (!PACKAGED.test(PLATFORM)) {
    throw new MemberError(
      `cairn has no package for ${PLATFORM}. On Apple silicon, use a Node for arm64`,
    );
  }
  throw new MemberError(
    `cairn's executable for ${platforms[0]} is not installed. ${advice}. ${deploymentAdvice()}`,
  );
}

/** Explains why the executable could not be run. Linux reports a missing C library as a missing executable. */
export function startFailureText(
  path: string,
  error: NodeJS.ErrnoException,
  isMusl: () => boolean = runsOnMusl,
): string {
  if (error.code === "EACCES") {
    const remedy = 'Run "chmod 755" on that file before you package it';
    return `${error.message}. ${remedy}, use a ZIP tool that keeps permissions, and avoid a "noexec" mount`;
  }
  if (error.code !== "ENOENT") return error.message;
  if (!existsSync(path)) return `${path} is missing. ${deploymentAdvice()}`;
  const [own, platform] = isMusl() ? ["musl", `${PLATFORM}-musl`] : ["glibc", PLATFORM];
  return (
    `${path} was built for another C library than ${own}, which this system uses. ` +
    `Install the package @cairn-kv/${platform}, or install cairn-kv from git on this system`
  );
}

/** Returns whether this program uses musl as its C library, as on Alpine. */
export function runsOnMusl(): boolean {
  try {
    return readFileSync("/proc/self/maps", "latin1").includes("/ld-musl-");
  } catch {
    return false;
  }
}

function mainManifest(origins: readonly (string | undefined)[]): string {
  const main = findManifest("cairn-kv", origins);
  if (main !== undefined) return main;
  const directory = executableDirectory();
  if (directory !== null) {
    throw new MemberError(
      `cannot find the package cairn-kv in ${join(directory, "node_modules")}. Install it there, ` +
        'or compile the sources of this program with "bun build --compile", which embeds the member',
    );
  }
  throw new MemberError(
    "cannot find the package cairn-kv, which contains the executable. A bundled program needs " +
      `cairn-kv in a node_modules directory next to the bundle or in a parent directory. ${deploymentAdvice()}`,
  );
}

function findManifest(name: string, origins: readonly (string | undefined)[]): string | undefined {
  const directory = executableDirectory();
  if (directory !== null) {
    // Such a program can be copied anywhere, so its parent directories are not a part of its project.
    const path = [directory, "node_modules", name, "package.json"].join(sep);
    return existsSync(path) ? path : undefined;
  }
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
