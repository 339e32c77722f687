import { chmodSync, copyFileSync, linkSync, mkdirSync } from "node:fs";
import { join } from "node:path";

/** The names of the executable besides `etcd`. */
export const OTHER_NAMES = ["etcdctl", "etcdutl", "cairn"];

/**
 * Puts the executable into a directory under all its names. They are hard links, because deployers copy single
 * programs out of etcd's archive and image, and a copied symbolic link would point nowhere.
 */
export function placePrograms(executable: string, directory: string): void {
  const program = join(directory, "etcd");
  mkdirSync(directory, { recursive: true });
  copyFileSync(executable, program);
  chmodSync(program, 0o755);
  for (const name of OTHER_NAMES) linkSync(program, join(directory, name));
}
