import { expect, test } from "bun:test";
import { AlarmType } from "../../api/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { Alarms } from "./alarms.ts";

test("alarms are listed in the same order before and after a restart", () => {
  const database = openTestDatabase();
  const alarms = new Alarms(database);
  for (const memberId of [300n, 2n, 256n]) alarms.activate(memberId, AlarmType.NOSPACE);
  expect(alarms.list().map(({ memberId }) => memberId)).toEqual([2n, 256n, 300n]);
  expect(new Alarms(database).list()).toEqual(alarms.list());
});
