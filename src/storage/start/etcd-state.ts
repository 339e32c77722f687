/** Reads the state in etcd's database, and the members that etcd's raft agreed on at that time. */
import { utf8Text } from "../../base/bytes.ts";
import { DatabaseImage, META_CONF_STATE } from "../../database/index.ts";
import type { Disk } from "../../io/index.ts";
import {
  type EtcdLog,
  EtcdProblem,
  MemberHistory,
  membersInStore,
  readSnapshotFile,
} from "../../migrate/index.ts";
import type { AgreedMembers } from "../../state/cluster/index.ts";
import { ReceivedSnapshots } from "../install/received-snapshots.ts";
import { storedMembersOf } from "../install/snapshot-metadata.ts";

export interface EtcdState {
  /** Path of the member's own database, or of a newer one received from a leader. */
  readonly path: string;
  readonly index: number;
  readonly term: number;
  readonly clusterVersion: string;
  readonly isDowngrading: boolean;
  readonly stored: AgreedMembers;
  /** Raft's voters at their last change. Out of date after a restore. */
  readonly lastVoters: ReadonlySet<bigint>;
}

/** Reads the state. Throws EtcdProblem, DiskError. */
export function readState(disk: Disk, log: EtcdLog, snapshotDirectory: string): EtcdState {
  const { snapshot } = log;
  const own = readDatabase(disk, `${snapshotDirectory}/db`);
  if (own.index >= snapshot.index) return own;
  const received = new ReceivedSnapshots(disk, snapshotDirectory).pathOf(snapshot.index);
  if (!disk.exists(received)) {
    throw new EtcdProblem(
      `its log begins after entry ${snapshot.index}, but the database ends at entry ${own.index}`,
    );
  }
  const state = readDatabase(disk, received);
  if (state.index === snapshot.index) return state;
  throw new EtcdProblem(
    `${received} ends at entry ${state.index}: start etcd on this data directory once, then retry`,
  );
}

function readDatabase(disk: Disk, path: string): EtcdState {
  const image = DatabaseImage.open(disk, path);
  if (typeof image === "string") throw new EtcdProblem(image);
  try {
    const cluster = new Map<string, string>();
    image.forEach("cluster", (key, value) => cluster.set(utf8Text(key), utf8Text(value)));
    let configuration = "";
    const configurationKey = utf8Text(META_CONF_STATE);
    image.forEach("meta", (key, value) => {
      if (utf8Text(key) === configurationKey) configuration = utf8Text(value);
    });
    const voters = /"voters":\[([\d,]+)\]/.exec(configuration)?.[1]?.split(",") ?? [];
    return {
      path,
      index: image.appliedIndex,
      term: image.appliedTerm,
      clusterVersion: cluster.get("clusterVersion") ?? "",
      isDowngrading: /"enabled"\s*:\s*true/.test(cluster.get("downgrade") ?? ""),
      stored: storedMembersOf(image),
      lastVoters: new Set(voters.map(BigInt)),
    };
  } finally {
    image.close();
  }
}

/** Returns the members up to the newest snapshot of the log. Throws EtcdProblem, DiskError. */
export function historyOf(
  disk: Disk,
  log: EtcdLog,
  { stored, lastVoters }: EtcdState,
  snapshotDirectory: string,
  learnersMax: number,
): MemberHistory {
  const { snapshot } = log;
  const knownIds = new Set([...stored.members.map(({ id }) => id), ...stored.removedIds]);
  const facts = { learnersMax, knownIds, lastVoters };
  if (snapshot.index === 0) {
    return new MemberHistory({ configuration: null, described: stored, ...facts });
  }
  const file = readSnapshotFile(disk, snapshotDirectory, snapshot);
  const configuration = snapshot.configuration ?? file?.configuration;
  if (configuration === undefined || configuration.voters.length === 0) {
    throw new EtcdProblem(
      `cannot determine the cluster membership at entry ${snapshot.index}, where the ` +
        `log begins, because the snapshot file in ${snapshotDirectory} is missing or ` +
        "corrupt. Replace this member while the cluster still runs etcd",
    );
  }
  const inFile = membersInStore(file?.store ?? "");
  const described = inFile.members.length > 0 ? inFile : stored;
  return new MemberHistory({ configuration, described, ...facts });
}

/** Returns the members at the time when the database was written. Throws EtcdProblem, DiskError. */
export function membersOf(
  disk: Disk,
  log: EtcdLog,
  state: EtcdState,
  snapshotDirectory: string,
  learnersMax: number,
): AgreedMembers {
  const history = historyOf(disk, log, state, snapshotDirectory, learnersMax);
  for (const entry of log.memberEntries) {
    if (entry.index <= state.index) history.next(entry);
  }
  return history.members();
}
