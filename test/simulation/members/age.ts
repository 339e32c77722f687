/** Lets a run begin with a cluster whose index, term and revision are about to outgrow 31 or 32 bits. */
import { memberPaths } from "../../../src/base/member-paths.ts";
import {
  Database,
  META_CONSISTENT_INDEX,
  META_FINISHED_COMPACTION,
  META_SCHEDULED_COMPACTION,
  META_TERM,
  revisionKey,
  uint64Bytes,
} from "../../../src/database/index.ts";
import type { Member } from "../../../src/server/index.ts";
import { parseInitialCluster } from "../../../src/state/cluster/index.ts";
import { setMarker } from "../../../src/storage/index.ts";
import { type FirstStart, firstStart } from "../../../src/storage/start/first-start.ts";
import { WriteAheadLog } from "../../../src/wal/index.ts";
import type { SimWorld } from "../world/sim-world.ts";

const OLD_SHARE = 0.25;

/** The power of two below which the counters begin, or 0 for a new cluster. */
export type AgeBits = 0 | 31 | 32;

/** Parses the value of --age. */
export function parseAge(text: string | undefined): AgeBits | undefined {
  if (text === undefined) return undefined;
  if (!["0", "31", "32"].includes(text)) throw new Error("--age must be 0, 31 or 32");
  return Number(text) as AgeBits;
}

/** Makes every fourth of a series of cases old. */
export function ageOfCase(number: number): AgeBits {
  return ([0, 32, 0, 0, 0, 31, 0, 0] as const)[number % 8];
}

/** Returns null for a new cluster. Without `bits`, the seed decides. */
export function drawAge(world: SimWorld, bits?: AgeBits): Age | null {
  const random = world.random("age");
  const [isOld, drawn] = [random.chance(OLD_SHARE), random.pick([31, 32])];
  const chosen = bits ?? (isOld ? drawn : 0);
  if (chosen === 0) return null;
  const boundary = 2 ** chosen;
  // Most runs cross early, so that their faults and checks meet numbers from both sides.
  const distance = (max: number) => Math.floor(max ** (random.next() ** 2));
  const age = new Age(boundary, {
    index: boundary - 8 - distance(60),
    // The first election adds one.
    term: boundary - random.pick([1, 1, 2, 3]),
    revision: boundary - 1 - distance(40),
  });
  world.note(`age ${JSON.stringify(age.start)}`);
  return age;
}

export class Age {
  readonly boundary: number;
  /** The history up to `revision` is compacted, and so is the log up to `index`. */
  readonly start: { index: number; term: number; revision: number };
  /** Replaces the IDs and the first entries that follow from the flags. */
  agreedStart: FirstStart | undefined;
  readonly #aged = new Set<string>();
  readonly #members: Member[] = [];
  #initialCluster: string | undefined;

  constructor(boundary, start) {
    this.boundary = boundary;
    this.start = start;
  }

  /** Writes the files of a member before its first start, if it is one of the founders of the run's first cluster. */
  prepare(options, hasArchive = false): void {
    const { name, initialCluster } = options;
    this.#initialCluster ??= initialCluster;
    if (initialCluster !== this.#initialCluster || this.#aged.has(name)) return;
    if (!parseInitialCluster(initialCluster).has(name)) return;
    this.#aged.add(name);
    const { agreedStart } = this;
    const founding = { initialClusterState: "new", remoteCluster: undefined, agreedStart };
    const first = firstStart({ ...options, ...founding }, () => {});
    this.#writeFiles(options, first);
    // A founder has this marker from its first start, which tells it from a restored copy.
    if (hasArchive) setMarker(options.dataDirectory, "hasJoined", options.disk);
  }

  watch(member: Member): void {
    this.#members.push(member);
  }

  /** Returns the names of the counters that have reached the boundary on any member. */
  crossed(): string[] {
    const counters = {
      index: ({ node }) => node.commit(),
      term: ({ node }) => node.term(),
      revision: ({ state }) => state.store.revision(),
    };
    return Object.keys(counters).filter((name) =>
      this.#members.some((member) => counters[name](member) >= this.boundary),
    );
  }

  /** Writes what a first start would write, but after a snapshot of an old cluster without keys. */
  #writeFiles({ disk, dataDirectory, walDirectory, walSegmentBytes }, { metadata, beginning }) {
    const { index, term, revision } = this.start;
    const paths = memberPaths(dataDirectory, walDirectory);
    disk.makeDirectory(paths.snapshotDirectory);
    const file = disk.open(paths.databasePath, { create: true });
    const database = Database.open({ file, pageCacheBytes: 1 << 20 });
    for (const key of [META_SCHEDULED_COMPACTION, META_FINISHED_COMPACTION]) {
      database.put("meta", key, revisionKey(revision, 0, false));
    }
    database.put("meta", META_CONSISTENT_INDEX, uint64Bytes(index));
    database.put("meta", META_TERM, uint64Bytes(term));
    database.commitToBothMetasNow();
    database.close();
    const entries = beginning.entries.map((each) => ({ ...each, index: index + each.index, term }));
    const walOptions = { disk, directory: walDirectory, segmentBytes: walSegmentBytes };
    const log = WriteAheadLog.create(walOptions, metadata);
    log.replaceBySnapshot(index, term);
    log.append(entries, { term, vote: 0n, commit: entries.at(-1).index });
    log.close();
    for (const each of [paths.snapshotDirectory, paths.memberDirectory, dataDirectory, "/"]) {
      disk.syncDirectory(each);
    }
  }
}
