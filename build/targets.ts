/** The platforms that the executable is compiled for. */
import { runsOnMusl } from "../src/client/embed/executable-path.ts";

export interface Target {
  /** Bun's name of the platform. */
  readonly name: string;
  /** Name of the compiled file in `dist`. */
  readonly file: string;
  /** Names that Node and npm have for system and processor. */
  readonly os: "linux" | "darwin" | "win32";
  readonly cpu: "x64" | "arm64";
  /** Set if the C library of Linux is not glibc. */
  readonly libc?: "musl";
}

export const TARGETS: readonly Target[] = [
  { name: "bun-linux-x64", file: "cairn-linux-amd64", os: "linux", cpu: "x64" },
  { name: "bun-linux-arm64", file: "cairn-linux-arm64", os: "linux", cpu: "arm64" },
  { name: "bun-darwin-arm64", file: "cairn-darwin-arm64", os: "darwin", cpu: "arm64" },
  { name: "bun-windows-x64", file: "cairn-windows-amd64.exe", os: "win32", cpu: "x64" },
];

/** The only platform of the AOT executable. Bun cannot compile it on another one. */
export const AOT_TARGET: Target = TARGETS[0]!;

/** The platforms that have an npm package. Those with musl, for images such as node:alpine, have no other release files. */
export const PACKAGE_TARGETS: readonly Target[] = [
  ...TARGETS,
  {
    name: "bun-linux-x64-musl",
    file: "cairn-linux-amd64-musl",
    os: "linux",
    cpu: "x64",
    libc: "musl",
  },
  {
    name: "bun-linux-arm64-musl",
    file: "cairn-linux-arm64-musl",
    os: "linux",
    cpu: "arm64",
    libc: "musl",
  },
];

/** Returns the name of a platform in the names of npm packages, such as linux-x64-musl. */
export function platformOf({ os, cpu, libc }: Target): string {
  return libc === undefined ? `${os}-${cpu}` : `${os}-${cpu}-${libc}`;
}

/** The names of the executable in a release, besides `etcd`. */
export const OTHER_NAMES = ["etcdctl", "etcdutl", "cairn"];

/** Whether this is the platform of this machine, for which `dist/cairn` is compiled anyway. */
export function isOwn({ os, cpu, libc }: Target): boolean {
  return os === process.platform && cpu === process.arch && (libc === "musl") === runsOnMusl();
}
