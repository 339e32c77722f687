import { expect, test } from "bun:test";
import { GrpcCode } from "../../api/index.ts";
import { SystemClock } from "../../io/index.ts";
import { Client } from "../index.ts";
import { FakeMember } from "../testing/fake-member.ts";

const REJECTION = "etcdserver: member was replaced: another instance took over";

/** Reads from a member that rejects two attempts and lets the third time out. Returns the error and the attempts. */
async function read(awaitsReturn: boolean): Promise<[string, number]> {
  let attempts = 0;
  const member = await FakeMember.start((_name, _request, call) => {
    if (++attempts < 3) call.finish(GrpcCode.Unavailable, REJECTION);
    else call.finish(GrpcCode.DeadlineExceeded, "context deadline exceeded");
  });
  const embedded = { locate: async () => member.endpoint, awaitsReturn: () => awaitsReturn };
  const client = new Client({ clock: new SystemClock(), endpoints: [member.endpoint], embedded });
  const error = await client.kv.range({}, { timeoutMs: 600_000 }).catch((each) => each);
  client.close();
  member.stop();
  return [error.message, attempts];
}

test("the timeout of the last attempt does not hide that the member was replaced", async () => {
  expect(await read(true)).toEqual([REJECTION, 3]);
});

test("a call is not retried if the embedded member will not return in time", async () => {
  expect(await read(false)).toEqual([REJECTION, 1]);
});
