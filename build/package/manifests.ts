/** The package.json of each package that `npm pack` writes. */
import { platformOf, type Target } from "../targets.ts";

/** The repository's own package.json. */
export interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly private: boolean;
  readonly files: readonly string[];
  readonly scripts: object;
  readonly devDependencies: object;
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
 * The manifest of the package `cairn-kv`, whose executables are packages of their own. It must not depend on them,
 * not even optionally: they are in no public registry, so anybody could publish other code under their names.
 */
export function mainManifest(manifest: Manifest): object {
  return {
    ...archiveManifest(manifest),
    files: [...packedFiles(manifest), "!lib/cairn", "!lib/cairn.exe", "!lib/member-thread-*"],
  };
}

export function platformManifest({ version, license }: Manifest, target: Target): object {
  return {
    name: platformName(target),
    version,
    description: `The executable of cairn-kv for ${platformOf(target)}`,
    license,
    os: [target.os],
    cpu: [target.cpu],
    ...(target.os === "linux" && { libc: [target.libc ?? "glibc"] }),
    preferUnplugged: true,
  };
}
