import { expect, test } from "bun:test";
import { neededAfter } from "../replication/log-readers.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newWorld, testMemberOptions } from "../testing/stand-ins.ts";
import { Member } from "./member.ts";
import { openFiles } from "./member-state.ts";

test("the log is kept for its reader", () => {
  const { disk, clock } = newWorld();
  const options = testMemberOptions(disk, clock);
  const member = new Member(options, openFiles(options));
  member.openFeed().keepFor({ neededAfter: () => 7 });
  expect(neededAfter(member.parts.logReaders)).toBe(7);
});

test("the size of the database is that of a base which is written now", async () => {
  const world = new MemberWorld();
  world.start();
  const feed = world.member.openFeed();
  world.put("key", "v".repeat(100_000));
  const opening = feed.openDatabase();
  world.run();
  const image = await opening;
  expect(feed.databaseBytes()).toBe(image.totalBytes);
  image.close();
  world.stop();
});

test("a reader that is far behind reads files, and memory is free again", () => {
  const world = new MemberWorld();
  world.start();
  const feed = world.member.openFeed();
  feed.keepFor({ neededAfter: () => 0 });
  const value = "v".repeat(1 << 20);
  for (let i = 0; i < 80; i++) {
    world.put("key", value);
    world.run();
  }
  expect(world.member.node.storage.bytes).toBeLessThan(65 << 20);
  world.stop();
});
