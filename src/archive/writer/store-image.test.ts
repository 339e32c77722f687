import { expect, test } from "bun:test";
import { MemoryDisk } from "../../io/index.ts";
import { readImage } from "../format/images.ts";
import { imagePartName, imagePrefix } from "../format/names.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { storeImage } from "./store-image.ts";

test("the manifest of an image has the part size that a memory limit has chosen", async () => {
  const { files } = new ArchiveFixture().log;
  const disk = new MemoryDisk();
  const bytes = new Uint8Array(600_000).fill(1);
  disk.makeDirectory("/data");
  disk.open("/data/image", { create: true }).writeAt(bytes, 0, bytes.length, 0);
  const upload = { clusterId: 5n, id: "ff", disk, path: "/data/image", revision: 0 };
  await storeImage(files, { ...upload, memoryLimitBytes: 128 << 20 });

  const prefix = imagePrefix(5n, "ff");
  const { partBytes, salt, digests } = await readImage(files, prefix);
  const parts = digests.map((each) => files.checkedPart(imagePartName(prefix, each), salt, each));
  const lengths = (await Promise.all(parts)).map(({ length }) => length);
  expect(lengths).toEqual([partBytes, bytes.length - partBytes]);
});
