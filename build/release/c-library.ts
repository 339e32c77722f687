/** Provides the C library of a container image, with the package record by which scanners identify it. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface DebianPackage {
  readonly name: string;
  readonly version: string;
  readonly architecture: string;
  /** The distribution, such as `debian`. */
  readonly vendor: string;
  /** The package's paragraph in dpkg's database. */
  readonly record: string;
}

export interface CLibrary {
  /** Maps each path in the image to the file that is copied there. */
  readonly files: ReadonlyMap<string, string>;
  /** Null on a system without dpkg. */
  readonly origin: DebianPackage | null;
}

const PACKAGE = "libc6";
const COPYRIGHT = `/usr/share/doc/${PACKAGE}/copyright`;
const OS_RELEASE = "/etc/os-release";
/** The libraries that Bun links dynamically. */
const LIBRARIES = ["libc.so.6", "libdl.so.2", "libm.so.6", "libpthread.so.0"];
const LAYOUTS = {
  amd64: { directory: "/lib/x86_64-linux-gnu", loader: "/lib64/ld-linux-x86-64.so.2" },
  arm64: { directory: "/lib/aarch64-linux-gnu", loader: "/lib/ld-linux-aarch64.so.1" },
};
export type Architecture = keyof typeof LAYOUTS;

function output(command: string, args: readonly string[], cwd?: string): string {
  return execFileSync(command, args, {
    cwd,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
}

/** Returns the library that this machine runs an executable with. */
export function installedCLibrary(executable: string, architecture: Architecture): CLibrary {
  const lines = output("ldd", [executable]).split("\n");
  const paths = lines.flatMap((line) => line.match(/(\/\S+) \(0x/)?.[1] ?? []);
  const files = new Map(paths.map((path) => [path, path]));
  if (!existsSync(COPYRIGHT)) return { files, origin: null };
  files.set(COPYRIGHT, COPYRIGHT).set(OS_RELEASE, OS_RELEASE);
  return { files, origin: packageOf(output("dpkg-query", ["-s", `${PACKAGE}:${architecture}`])) };
}

/**
 * Downloads the library's package for both architectures from the sources of this machine's apt. It uses package
 * lists of its own in `directory`, so it needs no root and changes nothing on the machine.
 */
export function downloadCLibraries(directory: string): void {
  mkdirSync(join(directory, "lists", "partial"), { recursive: true });
  const architectures = Object.keys(LAYOUTS);
  const options = [
    `Dir::State::lists=${join(directory, "lists")}`,
    "Dir::Cache::pkgcache=",
    "Dir::Cache::srcpkgcache=",
    "APT::Sandbox::User=root",
    "Acquire::Languages=none",
    ...architectures.map((each) => `APT::Architectures::=${each}`),
  ].flatMap((option) => ["-o", option]);
  output("apt-get", [...options, "update", "-qq"], directory);
  const names = architectures.map((each) => `${PACKAGE}:${each}`);
  output("apt-get", [...options, "download", "-qq", ...names], directory);
}

/** Unpacks the package for an architecture, which must be in the directory `packages`, into `root`. */
export function packagedCLibrary(
  packages: string,
  architecture: Architecture,
  root: string,
): CLibrary {
  const name = readdirSync(packages).find(
    (file) => file.startsWith(`${PACKAGE}_`) && file.endsWith(`_${architecture}.deb`),
  );
  if (name === undefined) throw new Error(`${packages} has no ${PACKAGE}_*_${architecture}.deb`);
  output("dpkg-deb", ["--extract", join(packages, name), root]);
  const { directory, loader } = LAYOUTS[architecture];
  // Since Debian 13 the files are below /usr.
  const unpacked = join(root, existsSync(join(root, directory)) ? "" : "usr", directory);
  const files = new Map([
    [loader, join(unpacked, loader.slice(loader.lastIndexOf("/")))],
    ...LIBRARIES.map((file) => [`${directory}/${file}`, join(unpacked, file)] as const),
    [COPYRIGHT, join(root, COPYRIGHT)],
    [OS_RELEASE, OS_RELEASE],
  ]);
  const record = output("dpkg-deb", ["--field", join(packages, name)]);
  return { files, origin: packageOf(record.replace("\n", "\nStatus: install ok installed\n")) };
}

function packageOf(record: string): DebianPackage {
  const field = (name: string) => new RegExp(`^${name}: (.*)$`, "m").exec(record)![1]!;
  const vendor = /^ID="?(\w+)/m.exec(readFileSync(OS_RELEASE, "utf8"))![1]!;
  const [version, architecture] = [field("Version"), field("Architecture")];
  return { name: PACKAGE, version, architecture, vendor, record };
}
