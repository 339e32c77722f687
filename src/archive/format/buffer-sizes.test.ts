import { expect, test } from "bun:test";
import { restoreMemory } from "../../io/index.ts";
import { downloadWindow } from "./buffer-sizes.ts";

const MIB = 1024 * 1024;

test.each([
  [512, 0, false, 52],
  [512, 0, true, 44],
  [512, 336, true, 2.75],
  [128, 0, false, 4],
  [128, 0, true, 2],
  [Infinity, 0, true, 64],
])(
  "a restore in %p MiB beside %p MiB (in memory: %p) downloads %p of 64 MiB at once",
  (limit, others, isInMemory, expected) => {
    const group = () => ({ freeBytes: (limit - others - 48) * MIB });
    const memory = { residentBytes: () => 48 * MIB, group };
    const options = { memory, memoryLimitBytes: limit * MIB, isInMemory };
    expect(downloadWindow(restoreMemory(options), 64 * MIB) / MIB).toBe(expected);
  },
);
