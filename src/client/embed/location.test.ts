import { expect, test } from "bun:test";
import { parseLocation } from "./location.ts";

test.each([
  ["store", "directory"],
  ["./a:1", "directory"],
  ["C:\\store", "directory"],
  [new URL("file:///var/store"), "directory"],
  ["s3://bucket/store", "bucket"],
  ["https://a:2379,https://b:2379", "cluster"],
  [["http://a:2379", new URL("http://b:2379")], "cluster"],
  [":memory:", "memory"],
])("%j is a %s", (location, kind) => {
  expect(parseLocation(location).kind).toBe(kind);
});

test("a bucket has one name", () => {
  expect(parseLocation(" s3://bucket/store/\n").text).toBe("s3://bucket/store");
});

test("a mistake does not become a directory", () => {
  const texts = [
    "",
    " ",
    "localhost:2379",
    "10.0.0.1:2379",
    ":memory",
    "~/a",
    "undefined/a",
    "s3:/a",
  ];
  for (const location of [undefined, null, {}, [], ["./store"], ...texts]) {
    expect(() => parseLocation(location)).toThrow(TypeError);
  }
});
