import { expect, test } from "bun:test";
import { sourceChanges } from "./aot.ts";

function sourcesFor(crcModule) {
  const sources = [];
  sourceChanges(crcModule).setup({ onResolve() {}, onLoad: (_, load) => sources.push(load()) });
  return sources;
}

test("the source of the AOT executable does not depend on the folder of the build", () => {
  const sources = sourcesFor("/a/crc32c.wasm");
  expect(sources).not.toBeEmpty();
  expect(sourcesFor("/another/crc32c.wasm")).toEqual(sources);
});
