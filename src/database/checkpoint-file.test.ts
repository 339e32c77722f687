import { expect, test } from "bun:test";
import { CheckpointFile } from "./checkpoint-file.ts";

test("a checkpoint is written from one buffer, so that it leaves no garbage of its own size", () => {
  const buffers = new Set();
  const file = { truncate() {}, writeAt: (bytes) => buffers.add(bytes.buffer) };
  const checkpoint = CheckpointFile.create({ open: () => file }, "index");
  const block = new Uint8Array(1 << 16);
  for (let i = 0; i < 64; i++) checkpoint.write(block);
  expect([checkpoint.sizeBytes, buffers.size]).toEqual([64 * block.length, 1]);
});
