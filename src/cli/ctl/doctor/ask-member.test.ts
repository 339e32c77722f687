import { expect, test } from "bun:test";
import { versionOf } from "./ask-member.ts";

test("two releases of cairn with the same API version have different versions", () => {
  const page = (cairn) => ({ status: 200, text: JSON.stringify({ etcdserver: "3.7.1", cairn }) });
  expect(versionOf("3.7.1", page("0.2.0"))).toBe("3.7.1 (cairn 0.2.0)");
  expect(versionOf("3.7.1", page("0.3.0"))).toBe("3.7.1 (cairn 0.3.0)");
  expect(versionOf("3.7.1", page(undefined))).toBe("3.7.1");
});

test("if the page of the version cannot be read, only etcd's version is known", () => {
  const page = { status: 0, text: "timeout" };
  expect([versionOf("3.7.1", page), versionOf("3.5.30", page)]).toEqual([undefined, "3.5.30"]);
});
