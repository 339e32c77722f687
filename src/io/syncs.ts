/** Keeps syncs off the serving thread, where a slow one would silence the member. */
import type { Disk, DiskError } from "./disk.ts";

/** Starts a sync on another thread, and resolves when it has succeeded. */
export function synced(start: (done: (error: DiskError | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    start((error) => (error === null ? resolve() : reject(error)));
  });
}

/** Returns a disk whose files skip `syncNow`. It is for temporary files, which a start discards after a crash. */
export function scratchDisk(disk: Disk): Disk {
  return withMethods(disk, {
    open: (path, options) => withMethods(disk.open(path, options), { syncNow: () => {} }),
  });
}

/** Returns a view of `target` in which `methods` take the place of its own. */
export function withMethods<Target extends object>(
  target: Target,
  methods: Partial<Target>,
): Target {
  return new Proxy(target, {
    get(_, name) {
      const value = Reflect.get(Object.hasOwn(methods, name) ? methods : target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
