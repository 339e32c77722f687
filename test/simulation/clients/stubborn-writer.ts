/**
 * A client that goes on writing to a member whose place another one has taken. What is acknowledged to it counts like
 * any other write, so a member that does not know that it was replaced is found out.
 */

import type { SimMember } from "../members/sim-member.ts";
import type { Recorder } from "../oracles/recorder.ts";
import type { SimWorld } from "../world/sim-world.ts";
import { ClientCall } from "./client-call.ts";
import { callMember, outcomeOfError, responseOf } from "./wire.ts";

const INTERVAL_MS = 150;
const TIMEOUT_MS = 9000;

/** Returns at once. The writing ends with the member's process. */
export function writeStubbornly(world: SimWorld, recorder: Recorder, member: SimMember): void {
  const { services } = member;
  if (services === null) return;
  const request = { kind: "put", key: "k01", value: `stubborn ${world.nowMs}`, lease: 0n } as const;
  const calledMs = world.nowMs;
  let isOver = false;
  const end = (outcome: Parameters<Recorder["record"]>[3]): void => {
    if (!isOver) recorder.record(recorder.newClient(), request, calledMs, outcome);
    isOver = true;
  };
  const call = new ClientCall((response, error) => {
    const returnTime = world.nowMs;
    if (error !== null) end(outcomeOfError(error, returnTime));
    else end({ kind: "ok", output: responseOf(request, response!), returnTime });
  });
  member.process.input(1, () => callMember(services, request, 0, call as never));
  world.after(TIMEOUT_MS, () => end({ kind: "unknown" }));
  world.after(INTERVAL_MS, () => writeStubbornly(world, recorder, member));
}
