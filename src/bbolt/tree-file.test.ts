import { expect, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { utf8, utf8Text } from "../base/bytes.ts";
import { TreeFile } from "./index.ts";
import { MemoryFile } from "./testing/memory-file.ts";

const options = { pageCacheBytes: 1 << 20 };

function numberKey(n: number): Uint8Array {
  return utf8(String(n).padStart(8, "0"));
}

test("TreeFile keeps what was committed, over reopening", () => {
  const file = new MemoryFile();
  const tree = TreeFile.open(file, options);
  const write = tree.beginWrite();
  const bucket = write.root().createBucket(utf8("key"));
  for (let n = 0; n < 5000; n++) bucket.put(numberKey(n), utf8(`value ${n}`));
  write.commitNow();
  expect(tree.transactionId()).toBe(2);
  const again = TreeFile.open(new MemoryFile(file.content()), options);
  const read = again.beginRead();
  const reader = read.root().bucket(utf8("key"))!;
  for (let n = 0; n < 5000; n++) expect(utf8Text(reader.get(numberKey(n))!)).toBe(`value ${n}`);
  expect(reader.get(utf8("x"))).toBeUndefined();
  let n = 0;
  const cursor = reader.cursor();
  for (let more = cursor.first(); more; more = cursor.next()) {
    expect(utf8Text(cursor.key())).toBe(utf8Text(numberKey(n++)));
  }
  expect(n).toBe(5000);
  for (let more = cursor.last(); more; more = cursor.previous()) {
    expect(utf8Text(cursor.key())).toBe(utf8Text(numberKey(--n)));
  }
  expect(n).toBe(0);
  read.close();
});

test("Cursor.seek goes on behind leaves that the same transaction has emptied", () => {
  const tree = TreeFile.open(new MemoryFile(), options);
  const first = tree.beginWrite();
  const rows = first.root().createBucket(utf8("key"));
  for (let n = 0; n < 2000; n++) rows.put(numberKey(n), new Uint8Array(100));
  first.commitNow();
  const write = tree.beginWrite();
  const bucket = write.root().bucket(utf8("key"))!;
  for (let n = 500; n < 1500; n++) bucket.delete(numberKey(n));
  const cursor = bucket.cursor();
  for (const from of [499, 500, 501, 777, 1499, 1500]) {
    expect(cursor.seek(numberKey(from))).toBe(true);
    expect(utf8Text(cursor.key())).toBe(utf8Text(numberKey(from === 499 ? 499 : 1500)));
  }
  for (let n = 1500; n < 2000; n++) bucket.delete(numberKey(n));
  expect(cursor.seek(numberKey(777))).toBe(false);
  for (let n = 0; n < 500; n++) bucket.delete(numberKey(n));
  expect(cursor.seek(numberKey(0))).toBe(false);
  write.rollback();
  tree.close();
});

test("A bucket finds its keys when more came in before the first one than a leaf holds in memory", () => {
  // The start of a binary search depends on the number of leaves.
  for (const present of [60, 150, 3000]) {
    const tree = TreeFile.open(new MemoryFile(), options);
    const first = tree.beginWrite();
    const rows = first.root().createBucket(utf8("key"));
    for (let n = 0; n < present; n++) rows.put(numberKey(10_000 + n), new Uint8Array(50));
    first.commitNow();
    const write = tree.beginWrite();
    const bucket = write.root().bucket(utf8("key"))!;
    for (let n = 2500; n > 0; n--) bucket.put(numberKey(n), utf8("once"));
    for (let n = 2500; n > 0; n--) {
      if (n % 2 === 0) expect(bucket.delete(numberKey(n))).toBe(true);
      else bucket.put(numberKey(n), utf8("twice"));
    }
    write.commitNow();
    const read = tree.beginRead();
    const cursor = read.root().bucket(utf8("key"))!.cursor();
    let count = 0;
    for (let more = cursor.first(); more; more = cursor.next()) count++;
    expect(count).toBe(1250 + present);
    read.close();
    tree.close();
  }
});

test("A scan does not fill the page cache, but leaves that are read again enter it", () => {
  const tree = TreeFile.open(new MemoryFile(), options);
  const write = tree.beginWrite();
  const rows = write.root().createBucket(utf8("key"));
  for (let n = 0; n < 1000; n++) rows.put(numberKey(n), new Uint8Array(500));
  write.commitNow();
  const bucket = tree.beginRead().root().bucket(utf8("key"))!;
  const scan = () => {
    for (let n = 0; n < 1000; n++) expect(bucket.get(numberKey(n))).toHaveLength(500);
    return tree.cachedBytes();
  };
  const afterOneScan = scan();
  expect(afterOneScan).toBeLessThan(40_000);
  expect(scan()).toBeGreaterThan(afterOneScan + 10_000);
});

test("Leaves that a commit wrote or a sweep looked at do not come into the page cache", () => {
  const tree = TreeFile.open(new MemoryFile(), options);
  const first = tree.beginWrite();
  const rows = first.root().createBucket(utf8("key"));
  for (let n = 0; n < 1000; n++) rows.put(numberKey(n), new Uint8Array(500));
  first.commitNow();
  const branchBytes = 40_000;
  expect(tree.cachedBytes()).toBeLessThan(branchBytes);
  const write = tree.beginWrite();
  const bucket = write.root().bucket(utf8("key"))!;
  let seen = 0;
  budget.renew(1_000_000);
  const next = bucket.sweep(numberKey(100), 500, () => (seen++ < 300 ? "keep" : "remove"));
  // Whole leaves, so a few more than asked for.
  expect(seen).toBeGreaterThanOrEqual(500);
  expect(seen).toBeLessThan(510);
  expect(utf8Text(next!)).toBe(utf8Text(numberKey(100 + seen)));
  expect(tree.cachedBytes()).toBeLessThan(branchBytes);
  expect(bucket.sweep(next!, 1000, () => "remove")).toBeNull();
  write.commitNow();
  const cursor = tree.beginRead().root().bucket(utf8("key"))!.cursor();
  let left = 0;
  for (let more = cursor.first(); more; more = cursor.next()) left++;
  expect(left).toBe(400);
});

test("A sweep looks at few long values at once", () => {
  const tree = TreeFile.open(new MemoryFile(), options);
  const write = tree.beginWrite();
  const rows = write.root().createBucket(utf8("key"));
  for (let n = 0; n < 50; n++) rows.put(numberKey(n), new Uint8Array(100_000));
  write.commitNow();
  const bucket = tree.beginWrite().root().bucket(utf8("key"))!;
  let seen = 0;
  budget.renew(1_000_000);
  const next = bucket.sweep(numberKey(0), 100, () => (seen++ % 2 === 0 ? "keep" : "remove"));
  expect([seen, utf8Text(next!)]).toEqual([4, utf8Text(numberKey(4))]);
});
