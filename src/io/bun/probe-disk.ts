/** Makes file calls on other threads that change nothing, but wait for as long as the disk is frozen or hung. */
import { ptr } from "bun:ffi";
import * as fs from "node:fs";
import type { DiskAccess } from "../disk.ts";

/** Direct reads must be aligned to this size, in the file and in memory. */
const BLOCK_BYTES = 4096;
const buffer = new Uint8Array(new ArrayBuffer(2 * BLOCK_BYTES));

/** An error also shows that the disk responds, so `done` is called in any case. */
export function probeDisk(path: string, access: DiskAccess, done: () => void): void {
  const read = access === "write" ? () => done() : () => readUncached(path, done);
  if (access === "read") read();
  // Linux waits until the file system is thawed before it finds that there is nothing to remove.
  else fs.rmdir(`${path}.absent`, read);
}

function readUncached(path: string, done: () => void): void {
  const { O_RDONLY, O_DIRECT = 0 } = fs.constants;
  fs.open(path, O_RDONLY | O_DIRECT, (error, descriptor) => {
    if (error) return done();
    const offset = BLOCK_BYTES - (ptr(buffer) % BLOCK_BYTES);
    fs.read(descriptor, buffer, offset, BLOCK_BYTES, 0, () => fs.close(descriptor, () => done()));
  });
}
