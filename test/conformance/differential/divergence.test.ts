import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { divergences } from "./divergence.ts";
import { divergenceDocument, divergencePath } from "./divergence-document.ts";

test("the page on differences from etcd says what the table says", () => {
  expect(readFileSync(divergencePath, "utf8")).toBe(divergenceDocument());
});

test("every divergence has an id of its own and says what cairn does", () => {
  expect(new Set(divergences.map((each) => each.id)).size).toBe(divergences.length);
  expect(divergences.filter(({ topic, cairn }) => topic === "" || cairn === "")).toEqual([]);
});
