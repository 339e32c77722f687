import { expect, test } from "bun:test";
import { isOutOfSpace, noteDatabaseSize } from "./error-oracle.ts";

function memberWith(oracles, inUseBytes, hasAlarm) {
  const state = {
    storage: { database: { inUseBytes: () => inUseBytes } },
    alarms: { isActive: () => hasAlarm },
  };
  return { oracles, member: { options: { quotaBytes: 200_000 }, state } };
}

test("NOSPACE needs a full database, or the alarm of a member whose database was full", () => {
  const oracles = { hasBeenFull: false };
  expect(isOutOfSpace(memberWith(oracles, 199_000, false))).toBe(true);
  noteDatabaseSize(memberWith(oracles, 100_000, false));
  expect(isOutOfSpace(memberWith(oracles, 100_000, true))).toBe(false);
  noteDatabaseSize(memberWith(oracles, 199_000, false));
  expect(isOutOfSpace(memberWith(oracles, 100_000, true))).toBe(true);
  expect(isOutOfSpace(memberWith(oracles, 100_000, false))).toBe(false);
});
