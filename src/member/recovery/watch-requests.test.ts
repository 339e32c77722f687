import { expect, test } from "bun:test";
import { until } from "../../../test/support/until.ts";
import { RECOVERY_EXPIRY, RECOVERY_REQUEST } from "../../base/member-paths.ts";
import { DiskError, MemoryDisk } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { watchRequests } from "./watch-requests.ts";

test.each(["EACCES", "EIO"])("a member outlives a rejection that fails with %s", async (code) => {
  const [clock, logger, disk] = [new SimClock(), new RecordingLogger(), new MemoryDisk()];
  disk.makeDirectory("/data/member");
  const node = { leader: () => 1n, raft: { configuration: { voters: [1n] } } };
  const member = { node, memberId: 1n, options: { clock, logger, disk, dataDirectory: "/data" } };
  const watching = watchRequests({ member, isStopping: () => logger.lines.length > 0 });
  disk.open(`/data/member/${RECOVERY_REQUEST}`, { create: true }).close();
  disk.open = (path) => {
    throw new DiskError("open", path, code, "failed");
  };
  clock.advance(1000);
  await until(() => logger.lines.length > 0);
  clock.advance(1000);
  expect(await watching).toBeNull();
  expect(logger.lines[0].message).toBe("failed to answer a recovery request");
});

test("an expired request is not considered, even if it cannot be rejected", async () => {
  const [clock, logger, disk] = [new SimClock(), new RecordingLogger(), new MemoryDisk()];
  disk.makeDirectory("/data/member");
  const options = { clock, logger, disk, dataDirectory: "/data", electionTimeoutMs: 100 };
  // The node has no log, so considering the request would throw.
  const member = { node: { leader: () => 0n }, options };
  const watching = watchRequests({ member, isStopping: () => logger.lines.length > 0 });
  for (const name of [RECOVERY_REQUEST, `${RECOVERY_EXPIRY}${clock.wallMs()}`])
    disk.open(`/data/member/${name}`, { create: true }).close();
  disk.open = (path) => {
    throw new DiskError("open", path, "EIO", "failed");
  };
  clock.advance(1000);
  await until(() => logger.lines.length > 0);
  clock.advance(1000);
  expect(await watching).toBeNull();
});

test("a request without an expiry time is rejected, because nobody may be waiting for it", async () => {
  const [clock, logger, disk] = [new SimClock(), new RecordingLogger(), new MemoryDisk()];
  disk.makeDirectory("/data/member");
  disk.open(`/data/member/${RECOVERY_REQUEST}`, { create: true }).close();
  const node = { leader: () => 1n, raft: { configuration: { voters: [1n] } } };
  const member = { node, memberId: 1n, options: { clock, logger, disk, dataDirectory: "/data" } };
  const watching = watchRequests({ member, isStopping: () => logger.lines.length > 0 });
  clock.advance(1000);
  await until(() => logger.lines.length > 0);
  clock.advance(1000);
  expect(await watching).toBeNull();
  expect(logger.lines[0].fields).toEqual({ reason: "the request has expired" });
});
