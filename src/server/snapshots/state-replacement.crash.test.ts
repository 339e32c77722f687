// Tests power cuts after every disk operation while two snapshots are received and installed in
// short succession (etcd#18055), and again during the next start. The disk keeps a random part of
// the unsynced data. Every start must find a state that the member really had, never a mixture, and
// never an older one than the log has durably recorded.

import { expect } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { FaultDisk, PowerCut } from "../../io/testing/fault-disk.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { forEachSeed, isTried } from "../../io/testing/test-seed.ts";
import type { LogEntry } from "../../state/machine/index.ts";
import { RandomEntries } from "../testing/random-entries.ts";
import { type SentSnapshot, StateFixture, VOTE } from "./testing/state-fixture.ts";

const { test } = long;

const SEEDS = Number(process.env.CAIRN_SNAPSHOT_CRASH_SEEDS ?? 1);
const SNAPSHOTS = "/data/member/snap";

interface Story {
  readonly seed: number;
  readonly syncMode: "immediate" | "step";
  /** Log entries. The one at position i has the index i + 2. */
  readonly entries: readonly LogEntry[];
  /** Last index that the follower has before the snapshot. */
  readonly firstIndex: number;
  readonly sent: readonly SentSnapshot[];
  /** Expected views of the state by applied index. */
  readonly views: ReadonlyMap<number, unknown>;
}

function newDisk(): FaultDisk {
  const disk = new FaultDisk();
  disk.makeDirectory("/data");
  return disk;
}

function storyOf(seed: number): Story {
  const random = new SeededRandom(seed);
  const leader = new StateFixture(newDisk());
  const entries = new RandomEntries(random, 2).take(24);
  const firstIndex = 2 + random.below(6);
  const snapshotIndexes = [firstIndex + 3 + random.below(4), 20];
  const sent: SentSnapshot[] = [];
  const views = new Map<number, unknown>();
  for (const entry of entries) {
    leader.apply(entry);
    views.set(entry.index, leader.view());
    if (snapshotIndexes.includes(entry.index)) sent.push(leader.send());
  }
  const syncMode = seed % 2 === 0 ? "immediate" : "step";
  return { seed, syncMode, entries, firstIndex, sent, views };
}

/** A follower, whose durable index remains known after a power cut. */
class Follower {
  fixture: StateFixture | null = null;

  /** Runs the story to its end or to the power cut. Returns the number of disk operations. */
  run(story: Story, disk: FaultDisk, cutAfter: number): number {
    const random = new SeededRandom(story.seed);
    const fixture = new StateFixture(disk);
    this.fixture = fixture;
    this.#apply(story, fixture, random, story.firstIndex);
    const begun = disk.operationCount;
    disk.crashAfter = begun + cutAfter;
    for (const sent of story.sent) {
      // A commit may be running when the state is replaced.
      if (random.chance(0.5)) fixture.state.storage.database.commit();
      this.#take(story, fixture, sent);
      this.#apply(story, fixture, random, sent.message.snapshot.index + 3);
      fixture.commit();
    }
    return disk.operationCount - begun;
  }

  #apply({ entries }: Story, fixture: StateFixture, random: SeededRandom, index: number): void {
    for (const entry of entries.slice(0, index - 1)) {
      fixture.apply(entry);
      if (random.chance(0.1)) fixture.commit();
    }
    fixture.settle();
  }

  #take(story: Story, fixture: StateFixture, sent: SentSnapshot): void {
    let isInstalled = false;
    fixture.deliver = ({ snapshot }) => {
      fixture.install(snapshot, () => {
        isInstalled = true;
      });
      return true;
    };
    const answer = fixture.receive(sent, String(sent.message.snapshot.index));
    fixture.settle();
    expect([answer.accepted, isInstalled]).toEqual([true, true]);
    expect(fixture.view()).toEqual(story.views.get(sent.message.snapshot.index));
  }
}

/**
 * Restarts on what the crash left. Returns null if this start is itself cut off, after `cutAfter`
 * operations.
 */
function restart(disk: FaultDisk, cutAfter: number): StateFixture | null {
  disk.crashAfter = disk.operationCount + cutAfter;
  try {
    const fixture = new StateFixture(disk);
    disk.crashAfter = Number.POSITIVE_INFINITY;
    return fixture;
  } catch (error) {
    if (!(error instanceof PowerCut)) throw error;
    return null;
  }
}

function checkRestart(
  story: Story,
  disk: FaultDisk,
  durableIndex: number,
  cut: RestartCut,
): number {
  // The restart is cut off, or its process is killed later and the system loses its unsynced data.
  const found = restart(disk, cut.after)?.state.stateMachine.appliedIndex() ?? 0;
  disk.crash(cut.seed);
  const again = new StateFixture(disk);
  const index = again.state.stateMachine.appliedIndex();
  expect(index).toBeGreaterThanOrEqual(Math.max(durableIndex, found));
  expect(again.view()).toEqual(story.views.get(index));
  if (index >= story.sent[0]!.message.snapshot.index) expect(again.hardState.vote).toBe(VOTE);
  expect(disk.list(SNAPSHOTS)).toEqual(["db"]);
  // The member can continue to write, and the next start finds the new entries.
  for (const entry of story.entries.slice(index - 1)) {
    again.apply(entry);
    again.commit();
  }
  const last = story.entries.at(-1)!.index;
  disk.crash(cut.seed);
  expect(new StateFixture(disk).view()).toEqual(story.views.get(last));
  return index;
}

interface RestartCut {
  readonly after: number;
  readonly seed: number;
}

/**
 * Restarts that have a received snapshot to finish are cut off too, before each of this many first
 * disk operations.
 */
const RESTART_CUTS = 12;

function cutAt(story: Story, cut: number, restartCuts: number[]): number {
  const disk = newDisk();
  disk.syncMode = story.syncMode;
  const follower = new Follower();
  try {
    follower.run(story, disk, cut);
  } catch (error) {
    if (!(error instanceof PowerCut)) throw error;
  }
  const durableIndex = follower.fixture?.durableIndex ?? 0;
  if (cut % 2 === 0) disk.crash(cut * 7 + story.seed);
  else disk.kill();
  disk.syncMode = "immediate";
  const after = restartCuts.shift()!;
  if (after === 0 && disk.list(SNAPSHOTS).length > 1) {
    for (let i = 1; i < RESTART_CUTS; i++) restartCuts.push(i);
  }
  try {
    return checkRestart(story, disk, durableIndex, { after, seed: cut + after });
  } catch (error) {
    const text = `seed ${story.seed}, ${story.syncMode}, cut ${cut}, restart cut ${after}`;
    throw new Error(`${text}: ${String(error)}`, { cause: error });
  }
}

test("a power cut at every disk operation leaves a state that the member had", () => {
  const found = new Set<string>();
  forEachSeed(SEEDS, (seed) => {
    const story = storyOf(seed);
    const marks = story.sent.map(({ message }) => message.snapshot.index);
    const whole = newDisk();
    whole.syncMode = story.syncMode;
    const operations = new Follower().run(story, whole, Number.POSITIVE_INFINITY);
    for (let cut = 0; cut <= operations; cut++) {
      if (!isTried(cut)) continue;
      const restartCuts = [0];
      while (restartCuts.length > 0) {
        const index = cutAt(story, cut, restartCuts);
        found.add(`${marks.filter((mark) => index >= mark).length} of ${marks.length}`);
      }
    }
  });
  expect([...found].sort()).toEqual(["0 of 2", "1 of 2", "2 of 2"]);
});
