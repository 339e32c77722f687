import { expect, test } from "bun:test";
import { divideMemory, FIRST_MARK_DIVISOR } from "../memory/memory-shares.ts";
import { logLimits } from "./log-limits.ts";

test.each([128, 256, 1024, 16_384])(
  "at the first mark of %i MiB, waiting requests may hold what the log accepts",
  (mib) => {
    const limitBytes = mib * 2 ** 20;
    expect(divideMemory(limitBytes, FIRST_MARK_DIVISOR).requestBytes).toBe(
      logLimits(limitBytes).pendingBytes,
    );
  },
);
