import { expect, test } from "bun:test";
import { derChildren, derIntegerHex, derValueAt } from "./der.ts";
import { der, derSequence } from "./der-writer.ts";

const TRUNCATED = { name: "DerError", message: "the DER data is truncated" };
const INVALID = { name: "DerError", message: "a DER value has an invalid length" };

test("values are found on both sides of each change in the size of their length", () => {
  const contents = [1, 127, 128, 255, 256, 65_535, 65_536, 0].map((n, i) => Buffer.alloc(n, i));
  const bytes = derSequence(...contents.map((content, tag) => der(tag, content)));
  const found = derChildren(bytes, derValueAt(bytes, 0));
  expect(found.map(({ tag, begin, end }) => [tag, bytes.subarray(begin, end)])).toEqual([
    ...contents.entries(),
  ]);
});

test.each([
  ["", TRUNCATED],
  ["04", TRUNCATED],
  ["0402ff", TRUNCATED],
  ["048180", TRUNCATED],
  ["0484ffffffff", TRUNCATED],
  ["0480", INVALID],
  ["048201", INVALID],
  ["04850000000000", INVALID],
])("the bytes %j are rejected", (hex, error) => {
  expect(() => derValueAt(Buffer.from(hex, "hex"), 0)).toThrow(expect.objectContaining(error));
});

test.each([
  ["02020100", "0100"],
  ["02020080", "80"],
  ["020100", ""],
])("the integer %s is read as %j, without the bytes around it", (hex, expected) => {
  const bytes = Buffer.from(`ff${hex}00ff`, "hex").subarray(1);
  expect(derIntegerHex(bytes, derValueAt(bytes, 0))).toBe(expected);
});
