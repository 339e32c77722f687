import { expect, test } from "bun:test";
import { conditionOf } from "./condition.ts";

const HEALTHY = {
  stage: "ready",
  isReceivingDatabase: false,
  awaitsRestore: false,
  hasPeers: true,
  fence: { rejection: null, writeRejection: null },
  corruption: { rejection: null, servesReads: false },
  divergence: { rejection: null },
  fitness: { cause: null, endsStreams: false },
};

test.each([
  [{}, "isReady acceptsGrpc"],
  [{ stage: "starting" }, "acceptsGrpc"],
  [{ stage: "no-quorum" }, "acceptsGrpc no-quorum"],
  // A member that joins has not applied the list of its peers yet.
  [{ stage: "catching-up", hasPeers: false }, "isOutdated isLagging outdated"],
  [{ stage: "repair" }, "isOutdated isLagging outdated"],
  [{ stage: "repair", hasPeers: false }, "acceptsGrpc isOutdated isLagging outdated"],
  [{ isReceivingDatabase: true }, "isReady"],
  [{ corruption: { rejection: "e", servesReads: true } }, "isReady acceptsGrpc corrupt"],
  [{ fitness: { cause: null, endsStreams: true } }, "isReady acceptsGrpc endsStreams isLagging"],
  [
    {
      awaitsRestore: true,
      fence: { rejection: "e", writeRejection: "e" },
      corruption: { rejection: "e", servesReads: false },
      divergence: { rejection: "e" },
      fitness: { cause: "disk", endsStreams: true },
    },
    "isReady acceptsGrpc endsStreams isStalled isLagging awaitsRestore " +
      "replaced unreadable diverged awaiting-restore yielding stalled",
  ],
])("the condition with %j is: %s", (facts, expected) => {
  const { restrictions, ...flags } = conditionOf({ ...HEALTHY, ...facts });
  const names = Object.keys(flags).filter((name) => flags[name]);
  expect([...names, ...restrictions.map(({ state }) => state)].join(" ")).toBe(expected);
});

test("the condition of a healthy member is not allocated for each request", () => {
  expect(conditionOf(HEALTHY)).toBe(conditionOf(HEALTHY));
});
