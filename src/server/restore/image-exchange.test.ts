import { expect, test } from "bun:test";
import { until } from "../../../test/support/until.ts";
import { DiskError } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ImageExchange } from "./image-exchange.ts";

test.each(["EACCES", "EIO"])("a sweep that fails with %s is logged and repeated", async (code) => {
  const [clock, logger] = [new SimClock(), new RecordingLogger()];
  const ids = () => {
    throw new DiskError("list", "snap", code, "failed");
  };
  new ImageExchange({
    clock,
    logger,
    images: { ids },
    peerRequests: { register() {} },
  }).sweepLater();
  for (const count of [1, 2]) {
    clock.advance(60_000);
    await until(() => logger.lines.length === count);
  }
  expect(logger.lines[1].message).toBe("failed to remove unused images");
});
