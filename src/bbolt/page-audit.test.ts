import { expect, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed, runs } from "../io/testing/test-seed.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { type FreePages, readFreePages } from "./free-pages.ts";
import { encodeFreelistPage, freelistChecksum } from "./freelist-page.ts";
import { TreeCheck, TreeFile, TreeScrub } from "./index.ts";
import { encodeMetaPage } from "./meta.ts";
import { builtTree, leaf } from "./testing/built-pages.ts";
import { MemoryFile } from "./testing/memory-file.ts";

const PAGE_BYTES = 1024;
const options = { pageCacheBytes: 1 << 16, pageBytes: PAGE_BYTES };
const key = (n: number) => utf8(`${String(n).padStart(4, "0")}`.padEnd(n % 7 === 0 ? 400 : 100));
const bucketName = (n: number) => utf8(`bucket ${n}`.padEnd(300));

/** Puts or deletes a range of keys, or deletes a bucket. */
function change(tree: TreeFile, random: SeededRandom): void {
  const write = tree.beginWrite();
  const name = bucketName(random.below(random.pick([2, 12])));
  const bucket = write.root().createBucketIfMissing(name);
  const isPut = random.chance(0.6);
  const first = random.below(300);
  for (let n = first + random.below(random.pick([3, 120])); n >= first; n--) {
    if (isPut) bucket.put(key(n), new Uint8Array(random.pick([10, 10, 2000])));
    else bucket.delete(key(n));
  }
  if (random.chance(0.02)) bucket.sweep(new Uint8Array(0), 1e6, () => "remove");
  if (random.chance(0.2)) write.makeProvisional();
  write.commitNow();
}

function scrub(tree: TreeFile, between: () => void = () => {}): void {
  const pass = new TreeScrub(tree.beginAudit());
  for (let isDone = false; !isDone; between()) {
    const read = tree.beginProvisionalRead();
    isDone = withBudget(0, () => pass.step(read, () => tree.beginWrite()));
    read.close();
  }
}

test("the scrub accounts for every page while the tree changes between its steps", () => {
  forEachSeed(runs(8), (seed) => {
    const random = new SeededRandom(seed);
    const freelistBytesMax = random.pick([0, 1 << 16]);
    const tree = TreeFile.open(new MemoryFile(), { ...options, freelistBytesMax });
    for (let n = 0; n < 15; n++) change(tree, random);
    const share = random.pick([0.1, 1]);
    let changesLeft = 40;
    const between = (): void => {
      if (random.chance(share) && changesLeft-- > 0) change(tree, random);
    };
    expect(() => scrub(tree, between)).not.toThrow();
  });
});

test.each(["neither in use nor free", "both in use and free"])(
  "the scrub finds a page that is %s",
  (reason) => {
    const file = new MemoryFile();
    const tree = TreeFile.open(file, options);
    for (let round = 0; round < 3; round++) {
      const write = tree.beginWrite();
      const bucket = write.root().createBucketIfMissing(bucketName(0));
      for (let n = 0; n < 40; n++) bucket.put(key(n), Uint8Array.of(round));
      write.commitNow();
    }
    const { file: pages, meta } = tree.beginRead();
    const { free, freelistPageCount } = runSteps(readFreePages(pages, meta)) as FreePages;
    const pageId = reason.startsWith("both") ? meta.rootPageId : free.next(0);
    if (!free.add(pageId)) free.remove(pageId);
    const list = encodeFreelistPage(free, meta.freelistPageId, freelistPageCount, PAGE_BYTES);
    const slot = meta.transactionId % 2;
    const page = encodeMetaPage({ ...meta, freelistChecksum: freelistChecksum(list) }, slot);
    file.writeAt(list, 0, list.length, meta.freelistPageId * PAGE_BYTES);
    file.writeAt(page, 0, page.length, slot * PAGE_BYTES);

    const reopened = TreeFile.open(file, options);
    expect(new TreeCheck(reopened.beginRead()).run()[0]).toStartWith(`page ${pageId}: ${reason}`);
    expect(() => scrub(reopened)).toThrow(`page ${pageId}: ${reason}`);
  },
);

test("an audit accounts for provisional commits before it, and ignores a file that has replaced its own", () => {
  const tree = builtTree([leaf("a"), leaf()], [4]);
  const write = tree.beginWrite();
  write.root().delete(utf8("a"));
  write.makeProvisional();
  write.commitNow();
  const scrubOf = (audit, read) =>
    withBudget(0, () => new TreeScrub(audit).step(read, () => builtTree([leaf()]).beginWrite()));
  expect(scrubOf(tree.beginAudit(), tree.beginProvisionalRead())).toBe(true);
  const audit = builtTree([leaf(), leaf()]).beginAudit();
  expect(scrubOf(audit, builtTree([leaf()]).beginRead())).toBe(true);
});

test("an audit misses a page in use that it has not visited, even if an earlier commit had dropped it", () => {
  const tree = builtTree([leaf()]);
  for (let round = 0; round < 4; round++) {
    const read = tree.beginRead();
    expect(() => tree.beginAudit().finish(read)).toThrow(
      `page ${read.meta.rootPageId}: neither in use nor free`,
    );
    read.close();
    const write = tree.beginWrite();
    write.root().put(key(1), key(round));
    write.commitNow();
  }
});
