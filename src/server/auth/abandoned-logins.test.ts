import { expect, test } from "bun:test";
import { errContextCanceled } from "../../api/index.ts";
import { newTestCall } from "../testing/test-call.ts";
import { MemberAuth } from "./member-auth.ts";

test("no token is signed for the logins whose callers have left the queue", () => {
  const signing = [];
  const service = new MemberAuth({
    auth: { user: () => ({}), isEnabled: () => true, revision: () => 1 },
    reads: { wait: (done) => done(null) },
    passwords: { check: (...args) => args.at(-1)(true) ?? true },
    tokens: { create: (_, done) => signing.push(done) },
  });
  const calls = Array.from({ length: 20_000 }, () => newTestCall());
  for (const call of calls) service.authenticate({ name: "ann", password: "right" }, call);
  const abandoned = calls.slice(0, -1);
  for (const call of abandoned) call.aborted = true;
  for (const done of signing.splice(0)) done("token");
  expect(signing).toHaveLength(1);
  expect(abandoned.every(({ error }) => error === errContextCanceled)).toBe(true);
});
