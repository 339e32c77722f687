import { expect, spyOn, test } from "bun:test";
import { EtcdError, errTooManyProposals, GrpcCode } from "../../api/index.ts";
import { SocketCaller } from "../../client/grpc/socket-caller.ts";
import { runScripted } from "./testing/run-scripted.ts";

test.each([
  ["--prefix a", {}, [300_000]],
  ["a", {}, [5000]],
  ["--prefix a --command-timeout=9s", {}, [9000]],
  ["--prefix a", new EtcdError(GrpcCode.Unimplemented, "unknown service"), [5000]],
  ["--prefix a", errTooManyProposals, [5000]],
  ["--prefix a", new EtcdError(GrpcCode.DeadlineExceeded, "context deadline exceeded"), []],
])("del %s has the right timeout (case %#)", async (words, RevisionAt, timeouts) => {
  using unary = spyOn(SocketCaller.prototype, "unary");
  await runScripted(`del ${words}`, { RevisionAt, DeleteRange: { deleted: 1 } });
  const deletions = unary.mock.calls.filter(([path]) => path.endsWith("/DeleteRange"));
  expect(deletions.map((args) => args.at(-1).timeoutMs)).toEqual(timeouts);
});
