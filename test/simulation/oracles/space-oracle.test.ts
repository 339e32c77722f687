import { expect, test } from "bun:test";
import { AlarmRequestAlarmAction, AlarmType } from "../../../src/api/index.ts";
import { MEMBER_ITSELF } from "../../../src/state/auth/index.ts";
import { CommandKind } from "../../../src/state/machine/index.ts";
import { SpaceOracle } from "./space-oracle.ts";

function memberWith({ inUseBytes, hasAlarm = false, compactsWhenFull = false }) {
  const state = {
    storage: { database: { inUseBytes: () => inUseBytes, volatileBytes: () => 0 } },
    store: { revision: () => 9, compactRevision: () => 5 },
    alarms: { isActive: () => hasAlarm },
    membership: { settings: { values() {} } },
  };
  const settings = { read: () => ({ quotaBytes: 200_000, compactsWhenFull }) };
  return { member: { options: { settings }, state, parts: { proposer: { proposeAs() {} } } } };
}

test("NOSPACE needs a full database without history to compact, or the alarm of such a member", () => {
  const rules = [];
  const oracle = new SpaceOracle(({ rule }) => rules.push(rule));
  const isJustified = (facts) => oracle.isOutOfSpace(memberWith(facts));
  const raise = (facts) => {
    const simulated = memberWith(facts);
    oracle.watch(simulated, simulated.member);
    const request = { alarm: AlarmType.NOSPACE, action: AlarmRequestAlarmAction.ACTIVATE };
    simulated.member.parts.proposer.proposeAs(MEMBER_ITSELF, CommandKind.alarm, null, request);
  };
  expect(isJustified({ inUseBytes: 199_000 })).toBe(true);
  expect(isJustified({ inUseBytes: 199_000, compactsWhenFull: true })).toBe(false);
  raise({ inUseBytes: 100_000 });
  expect(isJustified({ inUseBytes: 100_000, hasAlarm: true })).toBe(false);
  raise({ inUseBytes: 199_000 });
  expect(isJustified({ inUseBytes: 100_000, hasAlarm: true })).toBe(true);
  expect(isJustified({ inUseBytes: 100_000 })).toBe(false);
  expect(rules).toEqual(["needless-alarm"]);
});
