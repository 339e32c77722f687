import type { Disk, DiskFile } from "../index.ts";

/** Returns a function that lists the files that were opened from now on and are not closed yet. */
export function watchOpenFiles(disk: Disk): () => string[] {
  const files = new Set<DiskFile>();
  const open = disk.open.bind(disk);
  disk.open = (path, options) => {
    const file = open(path, options);
    const close = file.close.bind(file);
    files.add(file);
    file.close = () => {
      files.delete(file);
      close();
    };
    return file;
  };
  return () => Array.from(files, ({ path }) => path);
}
