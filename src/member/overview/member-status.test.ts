import { expect, test } from "bun:test";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { newTestCall } from "../../server/testing/test-call.ts";
import { readMemberStatus } from "./member-status.ts";

test("only root sees the witness's message, which may name the store, and the archive", () => {
  const world = secured({ witness: new FaultStore() });
  const { edge: member, options } = world.member;
  const parts = { member, config: { archive: "s3://bucket" }, transport: options.transport };
  const witnessFor = (token) => readMemberStatus(parts, newTestCall({ token })).witness;
  const tokens = [null, world.login("ann", "word"), world.login("root", "secret")];
  expect(tokens.map(witnessFor)).toEqual([
    { state: "inactive" },
    { state: "inactive" },
    { state: "inactive", message: expect.any(String) },
  ]);
  const archiveFor = (token) => readMemberStatus(parts, newTestCall({ token })).archive;
  expect(tokens.map(archiveFor)).toEqual([undefined, undefined, "s3://bucket"]);
});
