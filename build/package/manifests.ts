/** The package.json of each package that `npm pack` writes. */
import { PACKAGE_TARGETS, platformOf, type Target } from "../targets.ts";

/** The repository's own package.json. */
export interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly private: boolean;
  readonly files: readonly string[];
  readonly scripts: object;
  readonly devDependencies: object;
  /** The release workflow sets these two if it publishes the packages. Provenance requires the repository. */
  readonly publishConfig?: object;
  readonly repository?: object;
}

function platformName(target: Target): string {
  return `@cairn-kv/${platformOf(target)}`;
}

export function toJson(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}

/** The manifest of a release archive, which has its executable inside: that of the clone without its tools. */
export function archiveManifest(manifest: Manifest): object {
  const { private: _isPrivate, scripts: _scripts, devDependencies: _tools, ...kept } = manifest;
  return { ...kept, bin: { cairn: "lib/command.js" }, files: packedFiles(manifest) };
}

/** The libraries and the manual. The clone's `bin` is only needed before a build. */
function packedFiles({ files }: Manifest): string[] {
  return files.filter((path) => !path.startsWith("build/"));
}

/**
 * The manifest of the package `cairn-kv`, whose executables are packages of their own. Unless they are published with
 * it, it must not depend on them, not even optionally, because anybody could publish other code under their names.
 */
export function mainManifest(manifest: Manifest): object {
  const executables = PACKAGE_TARGETS.map((target) => [platformName(target), manifest.version]);
  return {
    ...archiveManifest(manifest),
    ...(manifest.publishConfig && { optionalDependencies: Object.fromEntries(executables) }),
    files: [...packedFiles(manifest), "!lib/cairn", "!lib/cairn.exe", "!lib/member-thread-*"],
  };
}

export function platformManifest(manifest: Manifest, target: Target): object {
  const { version, license, repository, publishConfig } = manifest;
  return {
    name: platformName(target),
    version,
    description: `The executable of cairn-kv for ${platformOf(target)}`,
    license,
    repository,
    publishConfig,
    os: [target.os],
    cpu: [target.cpu],
    ...(target.os === "linux" && { libc: [target.libc ?? "glibc"] }),
    preferUnplugged: true,
  };
}
