import { expect, test } from "bun:test";
import { encodePutRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { warnOfLateHeartbeat, warnOfSlowSync } from "./delay-warnings.ts";

test.each([
  [900, []],
  [1500, [{ took: "1.5s", "expected-duration": "1s" }]],
])(
  "a sync of the write-ahead log that takes %d ms is logged if it exceeds a second",
  (tookMs, expected) => {
    const world = new MemberWorld().start();
    world.disk.syncMode = "step";
    const put = { key: utf8("k"), value: utf8("v") };
    const { proposer } = world.member.parts;
    proposer.proposeAs(MEMBER_ITSELF, CommandKind.put, encodePutRequest, put, newTestCall());
    world.clock.advance(0);
    world.clock.stand(tookMs);
    world.run(0);
    const lines = world.logger.lines.filter(({ message }) => message === "slow fdatasync");
    expect(lines.map(({ fields }) => fields)).toEqual(expected);
  },
);

test("a late heartbeat is logged for each other member", () => {
  const logger = new RecordingLogger();
  const configuration = { voters: [1n, 2n], learners: [0xan] };
  warnOfLateHeartbeat(logger, { memberId: 1n, configuration, intervalMs: 100 }, 350);
  expect(logger.lines.map(({ fields }) => [fields.to, fields["exceeded-duration"]])).toEqual([
    ["2", "150ms"],
    ["a", "150ms"],
  ]);
});

test("the warnings have etcd's threshold and text", () => {
  const logger = new RecordingLogger();
  warnOfSlowSync(logger, 1000);
  warnOfLateHeartbeat(
    logger,
    { memberId: 1n, configuration: { voters: [2n], learners: [] }, intervalMs: 100 },
    350,
  );
  expect(logger.lines).toMatchObject([
    {
      message: expect.stringMatching(/^leader failed to send out heartbeat on time;.* slow disk$/),
      fields: { "heartbeat-interval": "100ms", "expected-duration": "200ms" },
    },
  ]);
});
