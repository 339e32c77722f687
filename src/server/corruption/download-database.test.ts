import { expect, test } from "bun:test";
import { MemberWorld } from "../testing/member-world.ts";
import { downloadDatabase } from "./download-database.ts";
import { CHUNK_BYTES } from "./repair-messages.ts";

test("the source keeps its copy open while each chunk takes a minute to arrive", async () => {
  const world = new MemberWorld().start();
  for (const key of ["a", "b"]) world.put(key, "v".repeat(700_000));
  world.run(1000);
  const { disk, clock, logger, member } = world;
  const request = (peer, name, body, _timeoutMs, done) =>
    member.parts.peerRequests.handle(peer, name, body, (response) =>
      clock.setTimer(name === "database-read" ? 60_000 : 1, () => done(response)),
    );
  const parts = {
    disk,
    clock,
    logger,
    path: "/copy",
    transport: { request },
    isCancelled: () => false,
    onReceiving() {},
  };
  const download = downloadDatabase(parts, member.memberId, 0);
  while (Bun.peek.status(download) === "pending") {
    world.run(5000);
    await new Promise(setImmediate);
  }
  expect(await download).toBeNull();
  const progress = logger.lines.find(({ message }) => message.startsWith("still receiving"));
  expect(progress.fields).toEqual({
    "received-bytes": CHUNK_BYTES,
    "total-bytes": disk.contents("/copy").length,
  });
});
