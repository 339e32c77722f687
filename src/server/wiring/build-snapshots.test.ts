import { expect, test } from "bun:test";
import { DISK_RESERVE_BYTES } from "../../base/disk-budget.ts";
import { MemberWorld } from "../testing/member-world.ts";

test.each([
  [0, true],
  [-1, false],
])("a snapshot needs only the disk's reserve beside it (%i bytes more)", (extraBytes, fits) => {
  const { disk, member } = new MemberWorld({ walSegmentBytes: 64e6 }).start();
  const { snapshotReceiver, freeSpace } = member.parts;
  const sizeBytes = 5 * DISK_RESERVE_BYTES;
  const usedBytes = disk.usedBytes() - freeSpace.database.reservedBytes;
  disk.capacityBytes = usedBytes + sizeBytes + DISK_RESERVE_BYTES + extraBytes;
  const message = { from: 2n, term: 2, snapshot: { index: 1000, term: 2 } };
  expect(snapshotReceiver.begin({ id: "1", message, sizeBytes }) !== null).toBe(fits);
});
