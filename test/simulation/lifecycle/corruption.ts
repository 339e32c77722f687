/** Corrupts the database file of a machine, and verifies it. */
import { budget } from "../../../src/base/budget.ts";
import { memberPaths } from "../../../src/base/member-paths.ts";
import { DatabaseImage } from "../../../src/database/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { Machine } from "../managed/site.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";

export const DATABASE_PATH = memberPaths(DATA_DIRECTORY, "").databasePath;
const PAGE_BYTES = 4096;
const META_PAGES = 2;

/** Flips one bit in each of a share of the data pages. */
export function corruptDatabase({ disk }: Machine, random: SeededRandom): void {
  if (!disk?.exists(DATABASE_PATH)) return;
  const share = random.pick([0.3, 1]);
  const pageCount = disk.contents(DATABASE_PATH).length / PAGE_BYTES;
  for (let page = META_PAGES; page < pageCount; page++) {
    if (random.chance(share))
      disk.rot(DATABASE_PATH, page * PAGE_BYTES + 16 + random.below(48), 1 << random.below(8));
  }
}

export function hasIntactDatabase({ disk }: Machine): boolean {
  if (!disk?.exists(DATABASE_PATH)) return false;
  const image = DatabaseImage.open(disk, DATABASE_PATH);
  if (typeof image === "string") return false;
  do budget.renew();
  while (!image.checkStep());
  image.close();
  return image.problems.length === 0;
}
