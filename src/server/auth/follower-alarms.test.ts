import { expect, test } from "bun:test";
import { AlarmRequestAlarmAction, errInvalidAuthToken, errUserEmpty } from "../../api/index.ts";
import { MemberMaintenance } from "../maintenance/member-maintenance.ts";
import { secured } from "../testing/auth-world.ts";

test("a follower of etcd lists alarms only to a user who has logged in", () => {
  const world = secured();
  const { parts, state } = world.member;
  // It cannot propose the request, so the state machine does not check the user.
  const maintenance = new MemberMaintenance({ ...state, ...parts, followsEtcd: true });
  const request = { action: AlarmRequestAlarmAction.GET, memberID: 0n, alarm: 0 };
  const errorOf = (token) =>
    world.call((call) => maintenance.alarm(request, call), { token }).error;
  expect(errorOf(null)).toBe(errUserEmpty);
  expect(errorOf("forged.1")).toBe(errInvalidAuthToken);
  expect(errorOf(world.login("ann", "word"))).toBeNull();
});
