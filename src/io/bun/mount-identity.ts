import { createHash } from "node:crypto";
import { closeSync, openSync, readFileSync, statSync } from "node:fs";
import { hostname } from "node:os";

/**
 * Returns 16 hexadecimal digits that are the same for all processes that reach a directory through one mount of one
 * running system. A file lock is reliable among those processes.
 */
export function mountIdentityOf(directory: string): string {
  const device = statSync(directory, { throwIfNoEntry: false })?.dev;
  const identity = `${device} ${linuxMountOf(directory) ?? hostname()}`;
  return createHash("sha256").update(identity).digest("hex").slice(0, 16);
}

/** Two mounts that exist at the same time never have the same ID, even in different containers (see proc(5)). */
function linuxMountOf(directory: string): string | null {
  let descriptor: number | undefined;
  try {
    const boot = readFileSync("/proc/sys/kernel/random/boot_id", "latin1");
    descriptor = openSync(directory, "r");
    const details = readFileSync(`/proc/self/fdinfo/${descriptor}`, "latin1");
    return `${boot} ${/^mnt_id:.*$/m.exec(details)?.[0] ?? hostname()}`;
  } catch {
    return null;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
