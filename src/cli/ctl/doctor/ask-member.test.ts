import { expect, test } from "bun:test";
import { versionOf } from "./ask-member.ts";

test("two releases of cairn with the same API version have different versions", () => {
  const page = (cairn) => ({ text: JSON.stringify({ etcdserver: "3.7.1", cairn }) });
  expect(versionOf("3.7.1", page("0.2.0"))).toBe("3.7.1 (cairn 0.2.0)");
  expect(versionOf("3.7.1", page("0.3.0"))).toBe("3.7.1 (cairn 0.3.0)");
  expect(versionOf("3.7.1", page(undefined))).toBe("3.7.1");
});
