import { expect, test } from "bun:test";
import { tooManyOpen } from "../../api/index.ts";
import { TestStream } from "../../server/testing/test-call.ts";
import { GrpcHealth } from "./grpc-health.ts";

test("watches of the health are counted while they are open, and can be rejected", () => {
  const error = tooManyOpen("health Watch calls");
  let count = 0;
  const add = () => {
    count++;
    return () => count--;
  };
  const health = new GrpcHealth(() => null, { refuse: () => (count > 0 ? error : null), add });
  const watch = () => {
    const call = new TestStream(1);
    health.methods().at(-1).handler({ service: "" }, call);
    return call;
  };
  const [first, second] = [watch(), watch()];
  first.abort();
  expect([first.error, second.error, watch().error]).toEqual([null, error, null]);
});
