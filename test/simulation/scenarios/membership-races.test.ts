// Membership changes and leadership transfers race with each other and with crashes, and none may cost the quorum.
import { expect, test } from "bun:test";
import { errLearnerNotReady, errUnhealthy } from "../../../src/api/index.ts";
import { forEachSeed, runs } from "../../../src/io/testing/test-seed.ts";
import { NO_TIMEOUT } from "../../support/limits.ts";
import { MembershipRace } from "./membership-races.ts";

const SEEDS = Number(process.env.CAIRN_SIM_SEEDS ?? runs(24));

test(
  "no accepted change costs a quorum that the responding members had",
  () => forEachSeed(SEEDS, (seed) => new MembershipRace(1 + (seed % 5), seed).run()),
  NO_TIMEOUT,
);

test.each([
  [false, true],
  [true, false],
])("the check counts a learner as a voter if it has promoted itself: %p", (autoPromote, isLeft) => {
  const race = new MembershipRace(3, 1, { autoPromote });
  const [follower] = race.followers;
  const learner = race.startLearner();
  race.quiet.rest(2000);
  expect(race.crash([follower, "pause"], [learner, "losePower"])).toBe(isLeft);
  expect(race.write() === null).toBe(isLeft);
});

test.each(["kill", "pause"])("the check counts a learner that is back after its %s", (crash) => {
  const race = new MembershipRace(1, 1, { autoPromote: false });
  const learner = race.startLearner();
  race.checkProposals();
  race.crash([learner, crash]);
  race.quiet.rest(100);
  expect(race.errorsOf(race.promote(race.leader, learner))).toEqual([errLearnerNotReady]);
  race.recover();
  expect(race.errorsOf(race.promote(race.leader, learner))).toEqual([null]);
  expect(race.write()).toBeNull();
});

test("the check reports a change that costs the quorum", () => {
  const race = new MembershipRace(3, 1, { strictReconfigCheck: false });
  const [dead, healthy] = race.followers;
  race.checkProposals();
  race.crash([dead, "kill"]);
  race.quiet.rest(100);
  expect(() => race.errorsOf(race.remove(race.leader, healthy))).toThrow("proposed to remove");
});

test("two of three simultaneous additions succeed", () => {
  const race = new MembershipRace(3);
  const errors = race.errorsOf(...race.voters.map((member) => race.add(member)));
  expect(errors.filter(Boolean).map(String)).toEqual([String(errUnhealthy)]);
  expect(race.write()).toBeNull();
});

test.each([
  [1, "kill"],
  [1, "pause"],
  [3, "losePower"],
])("a learner of %p voters is not promoted right after its %s", (size, crash) => {
  const race = new MembershipRace(size);
  const learner = race.startLearner();
  learner[crash](1);
  expect(race.errorsOf(race.promote(race.leader, learner))).toEqual([errLearnerNotReady]);
  expect(race.write()).toBeNull();
});

test("a member that was just promoted can take over, and remove the founder", () => {
  const race = new MembershipRace(1);
  const [founder, learner] = [race.leader, race.startLearner()];
  expect(race.errorsOf(race.promote(founder, learner))).toEqual([null]);
  expect(race.longestPauseMs(founder, () => race.transfer(founder, learner))).toBeLessThan(300);
  race.quiet.rest(5000);
  expect(race.errorsOf(race.remove(learner, founder))).toEqual([null]);
  expect(race.write()).toBeNull();
});

test("a change waits for a voter that is briefly silent", () => {
  const race = new MembershipRace(3);
  const [follower] = race.followers;
  follower.pause();
  race.quiet.world.after(2500, () => follower.resume());
  expect(race.errorsOf(race.add(race.leader))).toEqual([null]);
});

test.each([
  [true, errUnhealthy],
  [false, null],
])("a voter with a hung disk does not count, if the check is strict: %p", (isStrict, error) => {
  const race = new MembershipRace(3, 1, { strictReconfigCheck: isStrict });
  const [stuck, healthy] = race.followers;
  stuck.disk.stall(60_000);
  expect(race.write()).toBeNull();
  expect(race.errorsOf(race.remove(race.leader, healthy))).toEqual([error]);
});

test("a voter with a hung disk can be removed", () => {
  const race = new MembershipRace(3);
  const [stuck] = race.followers;
  stuck.disk.stall(60_000);
  expect(race.write()).toBeNull();
  expect(race.errorsOf(race.remove(race.leader, stuck))).toEqual([null]);
  expect(race.write()).toBeNull();
});

test.each(["kill", "pause"])("a transfer to a voter blocks no write after its %s", (crash) => {
  const race = new MembershipRace(3);
  const { leader, followers } = race;
  followers[0][crash]();
  expect(race.longestPauseMs(leader, () => race.transfer(leader, followers[0]))).toBeLessThan(300);
});

test("the leader hands over to a member that responds before its removal", () => {
  const race = new MembershipRace(5);
  const { leader, followers } = race;
  followers[0].pause();
  expect(race.longestPauseMs(followers[1], () => race.remove(leader, leader))).toBeLessThan(300);
  expect(race.leader.member.node.raft.configuration.voters).not.toContain(leader.memberId);
});
