import { expect, test } from "bun:test";
import { AlarmType, errTimeout } from "../../api/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { Alarms } from "../../state/cluster/index.ts";
import { RecordingProposer } from "../testing/stand-ins.ts";
import { SpaceAlarm } from "./space-alarm.ts";

function setup() {
  const database = openTestDatabase();
  const alarms = new Alarms(database);
  const proposer = new RecordingProposer();
  const logger = new RecordingLogger();
  const limits = { quotaBytes: 1000 };
  const alarm = new SpaceAlarm({ database, limits, alarms, proposer, logger, memberId: 7n });
  return { alarms, proposer, logger, alarm };
}

test("the alarm is raised once, and again after it was disarmed", () => {
  const { alarms, proposer, logger, alarm } = setup();
  for (let i = 0; i < 10; i++) alarm.raise();
  expect(proposer.proposed).toMatchObject([
    { request: { alarm: AlarmType.NOSPACE, memberID: 7n } },
  ]);
  alarms.activate(7n, AlarmType.NOSPACE);
  proposer.waiters[0].succeed({});
  alarm.raise();
  expect([proposer.proposed.length, logger.lines.length]).toEqual([1, 1]);
  alarms.deactivate(7n, AlarmType.NOSPACE);
  alarm.raise();
  expect(proposer.proposed.length).toBe(2);
});

test("the alarm is raised again if its proposal was rejected or lost", () => {
  const { proposer, alarm } = setup();
  proposer.refuses = true;
  alarm.raise();
  proposer.refuses = false;
  alarm.raise();
  proposer.waiters[0].fail(errTimeout);
  alarm.raise();
  expect(proposer.proposed.length).toBe(2);
});

test("raising and disarming the alarm are logged", () => {
  const { logger, alarm } = setup();
  alarm.raise();
  alarm.disarm(8n, () => {});
  expect(logger.lines).toMatchObject([
    { message: expect.stringContaining("raising NOSPACE"), fields: { "quota-bytes": 1000 } },
    { message: expect.stringContaining("disarming NOSPACE") },
  ]);
});
