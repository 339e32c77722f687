// A snapshot becomes a new cluster of the other program.

import { join } from "node:path";
import type { Json } from "../../conformance/differential/plain.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { root } from "./caller.ts";
import { Group } from "./group.ts";
import { expectState, type Move, Refused, run } from "./move.ts";
import { ofMembers, stateOf } from "./state.ts";

export interface RestorePrograms {
  /** Words of `etcdctl`, which saves the snapshot. */
  readonly control: readonly string[];
  /** Words of `etcdutl`, which makes the directories of it. */
  readonly utility: readonly string[];
  /** Words of the server that starts from them. */
  readonly server: readonly string[];
}

/** Gives one or three members, each from the same file. */
export async function moveBySnapshot(
  move: Move,
  from: Group,
  programs: RestorePrograms,
): Promise<Group> {
  const { random, history, source } = move;
  const expected = await stateOf(from, history.users);
  const size = random.pick([1, 3]);
  const processes = new ClusterProcesses({
    ...quickCluster,
    command: programs.server,
    size,
    flags: source.processes.options.flags ?? [],
  });
  move.clusters.push(processes);
  const file = join(processes.directory, "snapshot.db");
  const saved = random.pick(from.voters);
  const login = (expected.authentication as Json[])[0]
    ? [`--user=${root.name}:${root.password}`]
    : [];
  await must([
    ...[...programs.control, `--endpoints=${saved.endpoint}`, ...login],
    "--command-timeout=60s",
    ...["snapshot", "save", file],
  ]);
  for (let i = 0; i < size; i++) await processes.make();
  const initial = processes.members.map(({ name, advertisedPeerUrl: url }) => `${name}=${url}`);
  const restore = ({ name, advertisedPeerUrl, dataDirectory }: ClusterMember) =>
    must([
      ...[...programs.utility, "snapshot", "restore", file, "--data-dir", dataDirectory],
      ...["--name", name, "--initial-cluster", initial.join()],
      ...["--initial-advertise-peer-urls", advertisedPeerUrl, "--bump-revision=0"],
    ]);
  await Promise.all(processes.members.map(restore));
  const group = new Group(processes.members, () => processes.flagsOf("existing"));
  await group.start();
  await expectState(move, group, expected, ofMembers);
  return group;
}

async function must(command: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await run(command);
  if (code !== 0) throw new Refused(`${command.join(" ")}: ${stdout}${stderr}`);
}
