import { expect, test } from "bun:test";
import { causeOf, waitingOfText } from "./text-causes.ts";

test("a code takes precedence over the message", () => {
  const error = "dial https://certificate.example:2380: i/o timeout";
  expect(causeOf({ error, cause: "timeout" })).toBe("timeout");
  expect(causeOf({ error: "http://m2:2380: 412 cluster ID mismatch" })).toBe("other-cluster");
  expect(causeOf({ error: "dial http://m2:2380: connect: connection refused" })).toBeUndefined();
});

test.each([
  ["this member has no data: waiting for m2\n", { cause: "no-data", detail: "waiting for m2" }],
  [
    '{"error":"the member is waiting for disk space: ENOSPC","code":8}',
    { cause: "disk-full", detail: "ENOSPC" },
  ],
  ['{"error":"etcdserver: the member is repairing its database"}', { cause: "repair", detail: "" }],
  ["ok\n", undefined],
])("recognizes the page %p of an older release", (text, waiting) => {
  expect(waitingOfText(text)).toEqual(waiting);
});
