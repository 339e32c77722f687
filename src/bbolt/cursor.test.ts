import { expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../base/bytes.ts";
import {
  branch,
  bucketEntry,
  builtFile,
  builtTree,
  leaf,
  PAGE_BYTES,
} from "./testing/built-pages.ts";
import { TreeFile } from "./tree-file.ts";

const KEYS = ["b", "d", "f", "h", "j"];
const NODES = [branch({ b: 4, f: 5, h: 6 }), leaf("b", "d"), leaf("f"), leaf("h", "j")];

const CHANGES = {
  put: (bucket, key) => bucket.put(key, key),
  delete: (bucket, key) => bucket.delete(key),
  sweep: (bucket, key) =>
    bucket.sweep(key, 1, (page, at) => (page.bytes[page.keyAt(at)] === key[0] ? "remove" : "stop")),
};

test.each(Object.keys(CHANGES))("a cursor keeps its place over a %s of any key", (change) => {
  const tree = builtTree(NODES);
  for (const key of "abcdfhjk") {
    const keys = change === "put" ? [...KEYS, key].sort() : KEYS.filter((each) => each !== key);
    const write = tree.beginWrite();
    const cursorAt = (start) => {
      const cursor = write.root().cursor();
      cursor.seek(utf8(start));
      return cursor;
    };
    const cursors = KEYS.map((start) => [start, cursorAt(start), cursorAt(start), cursorAt(start)]);
    CHANGES[change](write.root(), utf8(key));
    for (const [start, forward, backward, resting] of cursors) {
      expect(forward.next() && utf8Text(forward.key())).toBe(
        keys.find((each) => each > start) ?? false,
      );
      expect(backward.previous() && utf8Text(backward.key())).toBe(
        keys.findLast((each) => each < start) ?? false,
      );
      if (keys.includes(start)) expect(utf8Text(resting.value())).toBe(start === key ? key : "v");
      else expect(() => resting.key()).toThrow("entry is there");
    }
    write.rollback();
  }
});

test("a cursor can be positioned again, skips emptied leaves, and stays behind the end", () => {
  const bucket = builtTree(NODES).beginWrite().root();
  for (const key of "bdhj") bucket.delete(utf8(key));
  const cursor = bucket.scan();
  const moves = "next first first next previous last last previous next".split(" ");
  expect(moves.map((move) => (cursor[move]() ? utf8Text(cursor.key()) : "-")).join("")).toBe(
    "-ff--ff--",
  );
});

test("readers and writers never take a bucket for a value, or a value for a bucket", () => {
  const tree = builtTree([leaf(bucketEntry("b", leaf("x")), "k")]);
  for (const root of [tree.beginRead().root(), tree.beginWrite().root()]) {
    const found = (method) =>
      ["a", "b", "k", "z"].filter((key) => root[method](utf8(key)) !== undefined);
    expect(["get", "peek", "bucket"].map(found)).toEqual([["k"], ["k"], ["b"]]);
  }
});

test("a key before all others is not found, and peeks within one leaf read it once", () => {
  const file = builtFile(NODES);
  const root = TreeFile.open(file, { pageCacheBytes: 1 << 20 })
    .beginRead()
    .root();
  const reads = spyOn(file, "readAt");
  const peek = (key) => [root.peek(utf8(key)) !== undefined, reads.mock.calls.length];
  expect([..."abdf"].map(peek)).toEqual([
    [false, 2],
    [true, 2],
    [true, 2],
    [true, 3],
  ]);
});

test("a peek after failed ones does not use the leaf whose memory they have overwritten", () => {
  const file = builtFile([branch({ a: 4, m: 5 }), leaf("a"), leaf(["a", utf8("?")])]);
  file.writeAt(Uint8Array.of(9), 0, 1, 5 * PAGE_BYTES);
  const root = TreeFile.open(file, { pageCacheBytes: 1 << 16 })
    .beginRead()
    .root();
  root.peek(utf8("a"));
  for (let i = 0; i < 2; i++) expect(() => root.peek(utf8("m"))).toThrow("wrong page ID");
  expect(root.peek(utf8("a"))).toEqual(utf8("v"));
});
