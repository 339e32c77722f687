import { expect, test } from "bun:test";
import { encodeMembershipDowngradeInfoSetRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { PeerAnswer } from "../../peer/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { PeerRequests } from "../requests/peer-requests.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { DowngradeMonitor, type DowngradeMonitorParts } from "./downgrade-monitor.ts";

/** Enables a downgrade like a member of a later version did before this program replaced it. */
function enable(world: MemberWorld, ver: string): void {
  const request = { enabled: true, ver };
  const encode = encodeMembershipDowngradeInfoSetRequest;
  const kind = CommandKind.downgradeInfoSet;
  world.member.parts.proposer.proposeAs(MEMBER_ITSELF, kind, encode, request, newTestCall());
  world.run();
}

test.each([
  ["3.7.0", 5000, ""],
  ["3.6.0", 5000, "3.6.0"],
  ["3.7.0", 0, "3.7.0"],
])("a downgrade to %s, asked for every %d ms, leaves %j", (version, downgradeCheckMs, left) => {
  const world = new MemberWorld({ downgradeCheckMs }).start();
  enable(world, version);
  const { membership } = world.member.state;
  expect(membership.downgradeTarget()).toBe(version);
  world.run(6000);
  expect(membership.downgradeTarget()).toBe(left);
});

test("the downgrade ends when the last member runs the version, and not before", () => {
  const clock = new SimClock();
  const versions: Record<string, string | null> = { 2: "3.7.4", 3: "3.8.0" };
  let ended = 0;
  const monitor = new DowngradeMonitor({
    node: { isLeader: () => true },
    membership: {
      downgradeTarget: () => (ended === 0 ? "3.7.0" : ""),
      members: () => [1n, 2n, 3n].map((id) => ({ id })),
    },
    proposer: { proposeAsLeader: () => ++ended > 0 },
    transport: {
      request(id: bigint, _name: string, _body: Uint8Array, timeoutMs: number, done: Answered) {
        expect(timeoutMs).toBe(7000);
        const version = versions[String(id)]!;
        done(version === null ? null : { status: 0, body: utf8(version) });
      },
    },
    peerRequests: new PeerRequests(),
    clock,
    logger: { info() {} },
    memberId: 1n,
    version: "3.7.1",
    intervalMs: 5000,
    timeoutMs: 7000,
  } as unknown as DowngradeMonitorParts);
  monitor.start();
  clock.advance(5000);
  versions[3] = null;
  clock.advance(5000);
  expect(ended).toBe(0);
  versions[3] = "3.7.1";
  clock.advance(5000);
  expect(ended).toBe(1);
  clock.advance(5000);
  expect(ended).toBe(1);
});

type Answered = (answer: PeerAnswer | null) => void;
