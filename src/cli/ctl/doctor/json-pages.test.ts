import { expect, test } from "bun:test";
import { parsePage } from "./json-pages.ts";

const parse = (path, value) => parsePage(path, { status: 200, text: JSON.stringify(value) });

test("fields and causes of a later release are ignored", () => {
  const problem = { memberId: "2", error: "text" };
  const status = { hasLeader: true, connectedVoters: 2 };
  const peerProblems = [
    { ...problem, cause: "later", later: 1 },
    { ...problem, cause: "no-tls" },
  ];
  expect(parse("/status", { ...status, later: {}, peerProblems })).toEqual({
    ...status,
    peerProblems: [problem, { ...problem, cause: "no-tls" }],
  });
});

test.each(["/status", "/cluster", "/debug/top", "/debug/vars"])(
  "%s of another server counts as missing",
  (path) => {
    for (const text of ["<html>", "null", '{"members":1,"space":1,"settings":1}']) {
      expect(parsePage(path, { status: 200, text })).toBeUndefined();
    }
  },
);
