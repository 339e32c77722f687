import { expect, test } from "bun:test";
import { errContextCanceled } from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { Background } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { newTestCall } from "../testing/test-call.ts";
import { MemberHistory } from "./member-history.ts";

test("the history of a key is not read for a caller that has left the queue", () => {
  const clock = new SimClock();
  const service = new MemberHistory({
    store: { revision: () => 1, visitHistory: () => expect.unreachable() },
    access: { isOn: () => false },
    clusterClock: { nowMs: () => 0 },
    background: new Background(clock),
  });
  budget.spend(5000);
  const call = newTestCall();
  service.keyHistory({ key: utf8("a"), serializable: true }, call);
  call.aborted = true;
  clock.advance(1);
  expect(call.error).toBe(errContextCanceled);
});
