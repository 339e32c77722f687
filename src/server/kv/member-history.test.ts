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

test.each([
  // The member opened at second 200, and revision 50 is the compacted one.
  ["was raised, and nothing was written since", { revision: 50 }, 199, 200],
  ["was raised, and nothing was written since", { revision: 50 }, 200, undefined],
  ["was raised, and written to before this start", { revision: 51, nextSecond: 150 }, 149, 150],
  [
    "was raised, and written to before this start",
    { revision: 51, nextSecond: 150 },
    150,
    undefined,
  ],
  [
    "was raised, and written to after this start",
    { revision: 51, nextSecond: 300 },
    250,
    undefined,
  ],
  ["is that of a write", { revision: 51, nextSecond: 300, isWrite: true }, 120, undefined],
  ["is not the one that was found", { revision: 52, nextSecond: 300, found: 51 }, 120, undefined],
])(
  "if the compacted revision %s (%j), second %d is known from %p",
  (_name, { revision, nextSecond, isWrite, found = 50 }, second, knownFrom) => {
    const service = new MemberHistory({
      store: {
        revision: () => revision,
        compactRevision: () => 50,
        readChanges: (from, _, visit) => visit({ revision: isWrite ? from : from + 1 }),
      },
      times: { revisionAt: () => found, secondOf: (each) => (each > found ? nextSecond : 100) },
      access: { isOn: () => false },
      clusterClock: { nowMs: () => 200_000 },
      headers: { header: () => ({}) },
      instruments: {},
    });
    const call = newTestCall();
    service.revisionAt({ second, serializable: true }, call);
    expect(call.response.known_from).toBe(knownFrom);
    expect(call.response.revision).toBe(knownFrom === undefined ? found : undefined);
  },
);
