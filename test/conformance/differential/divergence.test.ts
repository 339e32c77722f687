import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { divergences } from "./divergence.ts";
import { divergenceDocuments } from "./divergence-document.ts";

test("the pages on differences from etcd say what the table says", () => {
  for (const { path, text } of divergenceDocuments()) expect(readFileSync(path, "utf8")).toBe(text);
});

test("every divergence has an id of its own and says what cairn does", () => {
  expect(new Set(divergences.map((each) => each.id)).size).toBe(divergences.length);
  expect(divergences.filter(({ topic, cairn }) => topic === "" || cairn === "")).toEqual([]);
});
