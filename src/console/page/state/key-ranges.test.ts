import { expect, test } from "bun:test";
import { covers, overlaps, spanOfName } from "./key-ranges.ts";

test.each([
  [{ prefix: "a/" }, "a/b", false, "covers"],
  [{ prefix: "a/" }, "a/", true, "covers"],
  [{ prefix: "a/" }, "a0", false, "misses"],
  [{ prefix: "a/" }, "", true, "overlaps"],
  [{ prefix: "" }, "%FF", true, "covers"],
  [{ key: "a" }, "a", false, "covers"],
  [{ key: "a" }, "a", true, "overlaps"],
  [{ from: "a", to: "c" }, "b%FF", true, "covers"],
  [{ from: "a", to: "c" }, "c", false, "misses"],
  [{ from: "x" }, "%FF%FF", true, "covers"],
  [{ from: { base64: "/w==" } }, "%F0%9F%98%80", false, "misses"],
])("%j and %p (prefix: %p): it %s", (permission, name, isPrefix, expected) => {
  const span = spanOfName(name, isPrefix);
  const found = overlaps(permission, span) ? "overlaps" : "misses";
  expect(covers(permission, span) ? "covers" : found).toBe(expected);
});
