import { expect, spyOn, test } from "bun:test";
import { ObjectStoreError } from "../../io/index.ts";
import { ObjectKind, sealObject } from "../format/envelope.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { SmallestFiles } from "./damaged-files.ts";

const fileOf = (bytes) => ({ name: `${bytes}`, bytes, modifiedMs: 0 });

test.each([
  ["3,000 small files", 3000, 100, 1024],
  ["large files", 20, 1_000_000, 8],
])("of %s, only the smallest are read, and only once", async (_, count, bytes, expected) => {
  const { files } = new ArchiveFixture().log;
  using read = spyOn(files, "read").mockResolvedValue(new Uint8Array(60));
  const smallest = new SmallestFiles();
  for (let at = count; at > 0; at--) smallest.add(fileOf(bytes + at));
  for (const _round of [1, 2]) {
    const damaged = await smallest.findDamaged(files);
    expect([damaged.length, damaged[0].bytes]).toEqual([expected, bytes + 1]);
  }
  expect(read).toHaveBeenCalledTimes(expected);
});

test("a file that is gone or cannot be fetched is not known to be damaged", async () => {
  const { files } = new ArchiveFixture().log;
  const smallest = new SmallestFiles([fileOf(100)]);
  expect(await smallest.findDamaged(files)).toEqual([]);
  using _ = spyOn(files, "read").mockRejectedValue(new ObjectStoreError("denied"));
  expect(await smallest.findDamaged(files)).toEqual([]);
});

test("an outage of the store ends the search, and is not taken for intact files", async () => {
  const { files } = new ArchiveFixture().log;
  const outage = new ObjectStoreError("unavailable", { isTransient: true });
  using read = spyOn(files, "read").mockRejectedValue(outage);
  const smallest = new SmallestFiles(Array.from({ length: 100 }, (_, at) => fileOf(100 + at)));
  await expect(smallest.findDamaged(files)).rejects.toBe(outage);
  expect(read).toHaveBeenCalledTimes(8);
});

test.each([{ bytes: 101 }, { modifiedMs: 1 }])(
  "a file is read again after it was replaced: %j",
  async (change) => {
    const { files } = new ArchiveFixture().log;
    const { bytes } = await sealObject(files.tools, ObjectKind.part, Uint8Array.of(1));
    using read = spyOn(files, "read").mockResolvedValue(bytes.subarray(0, -1));
    expect(await new SmallestFiles([fileOf(100)]).findDamaged(files)).toHaveLength(1);
    read.mockResolvedValue(bytes);
    const repaired = { ...fileOf(100), ...change };
    expect(await new SmallestFiles([repaired]).findDamaged(files)).toEqual([]);
  },
);

test("only a bounded number of verdicts is remembered", async () => {
  const { files } = new ArchiveFixture().log;
  using read = spyOn(files, "read").mockResolvedValue(new Uint8Array(60));
  for (const round of [0, 1, 2, 3, 4, 5, 6, 7, 8, 0]) {
    const some = Array.from({ length: 1024 }, (_, at) => ({
      ...fileOf(100 + at),
      modifiedMs: round,
    }));
    await new SmallestFiles(some).findDamaged(files);
  }
  expect(read).toHaveBeenCalledTimes(10 * 1024);
});
