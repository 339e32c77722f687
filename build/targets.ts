/** The platforms that the executable is compiled for. */
export interface Target {
  /** Bun's name of the platform. */
  readonly name: string;
  /** Name of the compiled file in `dist`. */
  readonly file: string;
  /** Names that Node and npm have for system and processor. */
  readonly os: "linux" | "darwin" | "win32";
  readonly cpu: "x64" | "arm64";
}

export const TARGETS: readonly Target[] = [
  { name: "bun-linux-x64", file: "cairn-linux-amd64", os: "linux", cpu: "x64" },
  { name: "bun-linux-arm64", file: "cairn-linux-arm64", os: "linux", cpu: "arm64" },
  { name: "bun-darwin-arm64", file: "cairn-darwin-arm64", os: "darwin", cpu: "arm64" },
  { name: "bun-windows-x64", file: "cairn-windows-amd64.exe", os: "win32", cpu: "x64" },
];

/** The names of the executable in a release, besides `etcd`. */
export const OTHER_NAMES = ["etcdctl", "etcdutl", "cairn"];

/** Whether this is the platform of this machine, for which `dist/cairn` is compiled anyway. */
export function isOwn({ os, cpu }: Target): boolean {
  return os === process.platform && cpu === process.arch;
}
