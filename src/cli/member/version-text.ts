import { CAIRN_VERSION, ETCD_VERSION } from "../../base/version.ts";
import { RUNTIME } from "../../io/bun/index.ts";

const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };

/** Returns the four lines of `etcd --version`. Those for Git and Go name cairn's version and runtime. */
function etcdLines(): string {
  const architecture = ARCHITECTURES[process.arch] ?? process.arch;
  return (
    `etcd Version: ${ETCD_VERSION}\n` +
    `Git SHA: cairn-${CAIRN_VERSION}\n` +
    `Go Version: ${RUNTIME}\n` +
    `Go OS/Arch: ${process.platform}/${architecture}\n`
  );
}

/** Prints the output of `etcd --version`. */
export function printVersion(): number {
  process.stdout.write(etcdLines());
  return 0;
}

/**
 * Prints the output of `cairn version`. The release comes first only on a terminal, because scripts
 * select etcd's lines by their position.
 */
export function printRelease(): number {
  const release = `cairn Version: ${CAIRN_VERSION}\n`;
  process.stdout.write(process.stdout.isTTY ? release + etcdLines() : etcdLines() + release);
  return 0;
}
