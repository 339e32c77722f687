import { expect, spyOn, test } from "bun:test";
import { BunProcessMemory, usedBytesIn } from "./bun-process-memory.ts";

const RESIDENT = "RssAnon:\t 100 kB\nRssFile:\t 5000 kB\nRssShmem:\t 20 kB\nVmPTE:\t 8 kB\n";

test("the memory of a process includes its swapped pages, but not its files", () => {
  expect(usedBytesIn(`${RESIDENT}VmSwap:\t 300 kB\n`)).toBe(420 * 1024);
  expect(usedBytesIn(RESIDENT)).toBe(120 * 1024);
  expect(usedBytesIn("VmRSS:\t 100 kB\n")).toBeNull();
});

test("a paused compiler has high thresholds, and a resumed one the usual ones", () => {
  using policy = spyOn(Bun.unsafe, "setJITPolicy").mockReturnValue();
  const memory = new BunProcessMemory(() => null);
  memory.pauseCompiler(true);
  memory.pauseCompiler(false);
  expect(policy.mock.calls).toEqual([[10_000], [1]]);
});
