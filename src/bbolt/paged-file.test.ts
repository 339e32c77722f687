import { describe, expect, mock, spyOn, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { attempt, DiskError } from "../io/index.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { commitSteps, joinRuns } from "./commit-plan.ts";
import { NO_CHECKSUM, PAGE_OVERHEAD_BYTES } from "./page.ts";
import { PageAdmission } from "./page-admission.ts";
import { PagedFile } from "./paged-file.ts";
import { branch, builtFile, leaf, PAGE_BYTES, runOf } from "./testing/built-pages.ts";
import { UnwrittenPages } from "./unwritten-pages.ts";

/** Returns a file with the branch 3, the leaves 4 to 9, a leaf of 32 pages at 10, and one of 33 pages at 42. */
function setup() {
  const long = (pages) => leaf(["a", new Uint8Array(pages * PAGE_BYTES - 99)]);
  const disk = builtFile([
    branch({ a: 4 }),
    ...[..."abcdef"].map((key) => leaf(key)),
    long(32),
    long(33),
  ]);
  const reads = spyOn(disk, "readAt");
  const file = new PagedFile(disk, PAGE_BYTES, 75, 1 << 20);
  /** Gets the pages, and returns those that came from the disk. */
  const misses = (method, pageIds) =>
    pageIds.filter((id) => {
      reads.mockClear();
      file[method](id, NO_CHECKSUM);
      return reads.mock.calls.length > 0;
    });
  return { disk, file, misses };
}

test.each([
  ["page", 3, true],
  ["page", 4, false],
  ["passingPage", 3, true],
  ["passingPage", 4, false],
  ["cachedPage", 10, true],
  ["cachedPage", 42, false],
])("after one call of %s, page %d is cached: %p", (method, id, isCached) => {
  const { file, misses } = setup();
  misses(method, [id]);
  expect(file.cachedBytes > 0).toBe(isCached);
  if (isCached) expect(misses(method, [id])).toEqual([]);
  file.close();
  expect(() => misses(method, [id])).toThrow("the tree file is open");
});

test("four recent leaves are kept, and one that is read again stays until it is forgotten", () => {
  const { file, misses } = setup();
  expect(misses("page", [4, 5, 6, 7, 4, 8, 5, 4, 9, 10, 42, 4])).toEqual([
    4, 5, 6, 7, 8, 4, 9, 10, 42,
  ]);
  for (const id of [4, 9]) file.forget(id);
  expect(misses("cachedPage", [4, 8, 9])).toEqual([4, 9]);
  file.abandon(new Error("abandoned"), () => {});
  for (const id of [4, 42]) expect(() => misses("page", [id])).toThrow("abandoned");
  expect(() => file.tryRead(new Uint8Array(1), 0)).toThrow("abandoned");
});

test.each([
  [4, true],
  [10, true],
  [42, false],
])("the memory of passing leaf %d is reused by the second read after it: %p", (id, isReused) => {
  const { file } = setup();
  const pages = [0, 1, 2].map(() => file.passingPage(id, NO_CHECKSUM));
  expect(pages.map(({ bytes }) => bytes.buffer === pages[0].bytes.buffer)).toEqual([
    true,
    false,
    isReused,
  ]);
  for (const page of pages) expect(file.lastingPage(page) !== page).toBe(isReused);
});

test("a raw read has zeros behind the end, and other errors than a bad sector are no corruption", () => {
  const { disk, file } = setup();
  const target = new Uint8Array(7).fill(9);
  disk.truncate(3 * PAGE_BYTES + 1);
  file.readRaw(target, 2, 3, 3 * PAGE_BYTES);
  expect([[...target], [...file.readOrZeros(2, 3 * PAGE_BYTES)]]).toEqual([
    [9, 9, 3, 0, 0, 9, 9],
    [0, 0],
  ]);
  file.rewritePage(3);
  expect(disk.sizeBytes()).toBe(3 * PAGE_BYTES + 1);
  disk.readAt = () => {
    throw new DiskError("read", "db", "EBADF", "closed");
  };
  expect(() => file.page(3, NO_CHECKSUM)).toThrow(DiskError);
  expect(() => file.tryRead(target, 0)).toThrow(DiskError);
});

test("a page with a wrong checksum is passed on as a hint if it can be decoded", () => {
  const { file } = setup();
  const hints = [leaf("a"), leaf("b", "a")].map(
    (node) => file.checksumDamage(4, runOf(node, 4)).unverified,
  );
  expect(hints).toMatchObject([{ pageCount: 1, count: 1 }, null]);
});

/** Returns a plan that writes buffers of these sizes in KiB, from page 2 on. */
function planOf(sizes, fields = {}) {
  const runs = [{ pageId: 2, buffers: sizes.map((kib) => new Uint8Array(kib * 1024)) }];
  return {
    pageBytes: PAGE_BYTES,
    growToBytes: 0,
    runs,
    meta: null,
    truncateToBytes: null,
    ...fields,
  };
}

test.each([
  [[100, 156, 1], "2:100,156 258:1"],
  [[1, 512, 256], "2:1 3:256 259:256 515:256"],
  [[257, 1], "2:256 258:1 259:1"],
])("buffers of %j KiB are written in steps of at most 256 KiB", (sizes, expected) => {
  const steps = commitSteps(planOf(sizes));
  expect(steps.pop()).toEqual({ kind: "sync" });
  expect(
    steps
      .map(
        ({ position, buffers }) =>
          `${position / 1024}:${buffers.map(({ length }) => length / 1024)}`,
      )
      .join(" "),
  ).toBe(expected);
});

test("adjacent pages are joined into runs", () => {
  const pages = [
    [9, 1],
    [4, 2],
    [6, 1],
  ].map(([pageId, count]) => ({ pageId, bytes: new Uint8Array(count * PAGE_BYTES) }));
  expect(
    joinRuns(pages, PAGE_BYTES).map(({ pageId, buffers }) => [pageId, buffers.length]),
  ).toEqual([
    [4, 2],
    [9, 1],
  ]);
});

test("each turn writes 256 KiB, and none does after the file was abandoned", () => {
  const { disk, file } = setup();
  const [writes, turns] = [spyOn(disk, "writeManyAt"), []];
  const [run] = planOf([128]).runs;
  file.run(planOf([], { runs: [run, run, run] }), null, null, (turn) => turns.push(turn));
  file.abandon(new Error("abandoned"), () => {});
  turns[0]();
  expect(writes).toHaveBeenCalledTimes(2);
});

describe.each([
  ["runNow", (file, plan) => attempt(() => file.runNow(plan, () => {}))],
  [
    "run",
    (file, plan) => {
      const done = mock();
      file.run(plan, () => {}, done, null);
      return done.mock.lastCall[0];
    },
  ],
])("%s", (_, run) => {
  const plan = planOf([1], {
    growToBytes: 9000,
    neededBytes: 3072,
    meta: new Uint8Array(1),
    metaPageId: 1,
    truncateToBytes: 5000,
  });

  test.each([0, 1, 2, 3, 4, 5, 6])("does nothing more if operation %d fails", (failAt) => {
    const disk = new FaultDisk();
    const file = new PagedFile(disk.open("db", { create: true }), PAGE_BYTES, 3, 0);
    const operations = [];
    disk.refuse = (operation) => (operations.push(operation) === failAt + 1 ? "EIO" : null);
    const error = run(file, plan);
    if (failAt === 6) expect([error, file.sizeBytes]).toEqual([null, 5000]);
    else
      for (const method of ["run", "runNow", "readRaw"])
        expect(() => file[method](plan)).toThrow(error);
    expect(operations).toEqual(
      ["preallocate", "write", "sync", "write", "sync", "truncate"].slice(0, failAt + 1),
    );
  });
});

test("a leaf enters the cache if it is read again within 2048 pages", () => {
  const admittedOf = (count) => {
    const admission = new PageAdmission();
    const leaves = Array.from({ length: count }, (_, i) => ({ pageId: 2 + i, isLeaf: true }));
    return [...leaves, ...leaves].filter((page) => admission.admits(page, true)).length;
  };
  expect([2048, 4096].map(admittedOf)).toEqual([2048, 0]);
});

test.each([
  [42, 100, 2],
  [42, 33, 16],
  [10, 32, 2],
])("popular leaf %d enters a cache of %d pages after %d reads", (id, pageCount, readCount) => {
  const { file, misses } = setup();
  file.scaleCache((pageCount * PAGE_BYTES + PAGE_OVERHEAD_BYTES) / (1 << 20));
  misses("cachedPage", [3]);
  for (let read = 0; read < readCount; read++) {
    expect(file.cachedBytes).toBe(PAGE_BYTES + PAGE_OVERHEAD_BYTES);
    file.forget(id);
    expect(misses("page", [id])).toEqual([id]);
  }
  expect(file.cachedBytes).toBeGreaterThan(32 * PAGE_BYTES);
});

test.each([
  [10, 32, [10]],
  [42, 33, [4]],
])(
  "the written leaf %d of %d pages displaces a recent one only if it is long",
  (id, pageCount, expected) => {
    const { disk, file, misses } = setup();
    misses("page", [4, 5, 6, 7]);
    const pages = new UnwrittenPages(PAGE_BYTES);
    disk.readAt(pages.add(id, pageCount), 0, pageCount * PAGE_BYTES, id * PAGE_BYTES);
    file.beginWriting(pages);
    file.endWriting();
    expect(misses("passingPage", [4, 5, id])).toEqual(expected);
  },
);

test("a file whose syncs have ended is abandoned at once", () => {
  const { disk, file } = setup();
  const done = mock();
  file.run(planOf([1]), mock(), mock(), null);
  disk.completeSync();
  file.abandon(new Error("abandoned"), done);
  expect(done).toHaveBeenCalledTimes(1);
});

test("a programming error is taken neither for a failed write nor for a bad sector", () => {
  const { disk, file } = setup();
  for (const method of ["writeManyAt", "readAt"])
    disk[method] = () => {
      throw Object.assign(new TypeError("a bug"), { code: "EIO" });
    };
  expect(() => file.run(planOf([1]), mock(), mock(), null)).toThrow(TypeError);
  expect(() => file.tryRead(new Uint8Array(1), 0)).toThrow(TypeError);
});

test("corruption is reported with the ways to recover", () => {
  expect(setup().file.damage(4, "is bad").message).toMatch(
    /^memory.db: page 4: is bad .*check the disk.*cairn util repair.*restore a snapshot/,
  );
});

test("the hint at a corrupt page is a copy, also of a page in the middle of a buffer", () => {
  const buffer = new Uint8Array(2 * PAGE_BYTES);
  buffer.set(runOf(leaf("a"), 4), PAGE_BYTES);
  const { unverified } = setup().file.checksumDamage(4, buffer.subarray(PAGE_BYTES));
  buffer.fill(0);
  expect(unverified.key(0)).toEqual(utf8("a"));
});

test("pages count as written only after the last of their writes", () => {
  const { disk, file } = setup();
  const writes = spyOn(disk, "writeManyAt");
  const written = mock(() => writes.mock.calls.length);
  file.runNow(planOf([200, 200]), written);
  expect(written.mock.results).toMatchObject([{ value: 2 }]);
});
