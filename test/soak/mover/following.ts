// A cairn follows etcd, and is cut over behind a fence while clients write.

import type { JsonObject } from "../../conformance/differential/plain.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { quickCluster } from "../../support/cluster/cluster-processes.ts";
import { newFollower } from "../../support/follow-process.ts";
import { Group } from "./group.ts";
import { expectAgreement, expectState, type Move, Refused, run } from "./move.ts";
import { ofMembers, type State, stateOf } from "./state.ts";
import { Writers } from "./writers.ts";

const writesBeforeFenceMax = 1000;

/** Gives the follower as a cluster of its own. */
export async function moveByFollowing(move: Move, steps: number): Promise<Group> {
  const { random, history, source } = move;
  // A follower is told at its start who it is, and users may be switched on later.
  if (history.withUsers) await history.makeRoot();
  const login = history.users.length > 0 ? ["--from-user=root"] : [];
  const follower = await newFollower(source.processes, login);
  const group = new Group([follower], () => [`--election-timeout=${quickCluster.electionMs}`]);
  move.beside.push(follower);
  await group.start();
  for (let part = 0; part < 3; part++) {
    await history.run(Math.ceil(steps / 3));
    if (!random.chance(0.3)) continue;
    await group.stop([follower], () => random.chance(0.5));
    if (random.chance(0.5)) await history.run(random.below(40));
    await group.start();
  }
  await expectAgreement(source.group);
  await cutFenced(move, group);
  return group;
}

function migrate(group: Group, ...words: string[]) {
  const directory = `--data-dir=${group.members[0]!.dataDirectory}`;
  return run([...cairnCommand("ctl"), "migrate", ...words, directory]);
}

async function cutFenced(move: Move, group: Group): Promise<void> {
  const { source, random } = move;
  const before = await stateOf(source.group, move.history.users);
  const writers = new Writers(source.group);
  await writers.until(random.below(writesBeforeFenceMax));
  const fence = await source.idOf(group.members[0]!);
  const { code, stdout, stderr } = await migrate(group, "cutover");
  if (code !== 0) {
    await refuse(move, writers.acknowledged > 0 ? null : before, `fenced: ${stdout}${stderr}`);
  }
  const wrong = await writers.wrongIn(group);
  if (wrong !== null) throw new Error(`after the fence: ${wrong}`);
  for (const { memberID, alarm } of await alarmsOf(source.group)) {
    const request = { action: 2, memberID: memberID!, alarm: alarm! };
    if (memberID === fence) await source.group.caller.ok("Maintenance", "Alarm", request);
  }
  const expected = await stateOf(source.group, move.history.users);
  await expectState(move, group, expected, ofMembers);
}

async function alarmsOf(group: Group): Promise<JsonObject[]> {
  const { alarms } = await group.caller.ok("Maintenance", "Alarm", { action: 0 });
  return (alarms ?? []) as JsonObject[];
}

/** etcd has to be as it was. */
async function refuse(move: Move, expected: State | null, cause: string): Promise<never> {
  if (expected !== null) await expectState(move, move.source.group, expected);
  throw new Refused(cause);
}
