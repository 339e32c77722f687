import { expect, test } from "bun:test";
import { DIRECTORY_CHECKS } from "./directory-checks.ts";

test.each([
  [200e6, 190e6, 1e6, 0],
  [200e6, 10e6, 1e6, 1],
  [100e9, 200e6, 1e6, 1],
  [100e9, 2e9, 4e9, 1],
])(
  "a stopped member on a disk of %d bytes with %d free and %d of data has %d findings",
  (capacityBytes, freeBytes, inUseBytes, count) => {
    const { look } = DIRECTORY_CHECKS.find(({ name }) => name === "room");
    const spaces = [{ capacityBytes, freeBytes, freeInodes: Infinity }];
    expect(look({ spaces, inUseBytes })).toHaveLength(count);
  },
);

test.each([
  [{ wasForced: true }, []],
  [{ isSplit: true }, [expect.stringContaining("/data/member/split-from-cluster")]],
  [{ isForceRefused: true }, ["Start it without that flag."]],
])("a stopped member with the markers %j", (markers, remedies) => {
  const { look } = DIRECTORY_CHECKS.find(({ name }) => name === "files");
  const findings = look({
    problem: null,
    writeProblem: null,
    markers,
    paths: { dataDirectory: "/data" },
  });
  expect(findings.map(({ remedy }) => remedy)).toEqual(remedies);
});
