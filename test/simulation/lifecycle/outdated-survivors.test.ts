// Quorum recoveries on a member whose view of the archive is unusual, which random rounds do not produce.

import { expect } from "bun:test";
import { retireTimeline } from "../../../src/archive/catalog/current-timeline.ts";
import { beginEpoch, endOfTimeline, wakeToken } from "../../../src/archive/index.ts";
import { RECOVERY_REJECTED } from "../../../src/base/member-paths.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { writeEpoch } from "../../../src/member/archive/epoch-file.ts";
import { long } from "../../support/marks.ts";
import { Bucket } from "../archive/bucket.ts";
import type { Stage } from "../archive/stage.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { type Machine, Site } from "../managed/site.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { History } from "./history.ts";

const { test } = long;

const MEMBER_DIRECTORY = `${DATA_DIRECTORY}/member`;
const WAIT_MS = 30_000;
const POLL_MS = 250;

class Cluster {
  readonly history: History;
  readonly bucket: Bucket;
  readonly site: Site;
  readonly machines: readonly Machine[];

  constructor(stage: Stage) {
    this.history = new History(stage, 0);
    this.bucket = new Bucket(stage, 5);
    this.bucket.onCreate = (name, bytes) => this.history.noteObject(name, bytes);
    const profile = { founderCount: 3, dns: "none", hasArchive: true } as const;
    this.site = new Site(stage, profile, this.bucket, this.history);
    this.machines = this.site.machines.slice(0, 3);
  }

  /** Returns whether the condition has become true in time. */
  async until(isDone: () => boolean): Promise<boolean> {
    const { stage } = this.site;
    const untilMs = stage.nowMs + WAIT_MS;
    while (!isDone() && stage.nowMs < untilMs) await stage.sleep(POLL_MS);
    return isDone();
  }

  async start(): Promise<void> {
    for (const machine of this.machines) this.site.deploy(machine);
    const { objects } = this.bucket.files.store;
    const isCurrent = (): boolean => [...objects.keys()].some((it) => it.startsWith("current/"));
    expect(await this.until(() => this.site.serving().length === 3 && isCurrent())).toBe(true);
    await this.writeArchived(this.machines[0]!);
  }

  async writeArchived({ instance }: Machine): Promise<void> {
    const key = await this.history.writeKey(instance!);
    expect(await this.until(() => this.history.isArchived(key!))).toBe(true);
  }

  /** Begins an outage of the archive, and writes to the leader. */
  async writeUnarchived(count: number): Promise<void> {
    this.bucket.disturb("rejecting", 2 * WAIT_MS, null);
    for (let i = 0; i < count; i++) await this.history.write(this.site.leader()!);
    // Meanwhile, the database is committed and the log is trimmed.
    await this.site.stage.sleep(3000);
  }

  /** Kills a member, and keeps it down. */
  kill(machine: Machine): void {
    machine.isDeployed = false;
    machine.instance?.kill();
  }

  lose(machines: readonly Machine[]): void {
    for (const machine of machines) {
      this.kill(machine);
      this.site.swapDisk(machine, null);
    }
  }

  /** Returns whether the member serves as the only voter, and false if it has rejected the request. */
  async recover(machine: Machine): Promise<boolean> {
    this.site.deploy(machine);
    await this.until(() => machine.instance?.member?.node.leader() === 0n);
    const requested = machine.instance!;
    requested.recoverQuorum();
    const isRecovered = (): boolean =>
      machine.instance !== requested && machine.instance?.isServing === true;
    const isRejected = (): boolean =>
      machine.instance?.disk.exists(`${MEMBER_DIRECTORY}/${RECOVERY_REJECTED}`) === true;
    expect(await this.until(() => isRecovered() || isRejected())).toBe(true);
    return isRecovered();
  }
}

function withCluster(scenario: (cluster: Cluster) => Promise<void>): void {
  const run = runOnStage({ seed: testSeed }, (stage) => ({
    async run() {
      const cluster = new Cluster(stage);
      await cluster.start();
      await scenario(cluster);
    },
  }));
  expectNoViolation(run);
}

test("a survivor with entries from before another recovery restores the archive", () => {
  withCluster(async (cluster) => {
    const { site, bucket, history, machines } = cluster;
    const leader = site.leader()!;
    const [lagging, lost] = machines.filter((machine) => machine !== leader.machine);
    history.acceptLoss(lagging!.instance!.member!.state.store.revision());
    cluster.kill(lagging!);
    await cluster.writeUnarchived(10);
    cluster.kill(leader.machine);
    cluster.lose([lost!]);
    bucket.heal();
    expect(await cluster.recover(lagging!)).toBe(true);
    await cluster.writeArchived(lagging!);
    cluster.lose([lagging!]);
    expect(await cluster.recover(leader.machine)).toBe(true);
    expect(await history.check(leader.machine.instance!)).toBe(true);
  });
});

// The log of this survivor begins after the end of the archive, so no entry shows that the two differ.
test("a survivor with a snapshot from before a wake restores the archive", () => {
  withCluster(async (cluster) => {
    const { site, bucket, history, machines } = cluster;
    const survivor = machines.find((machine) => machine !== site.leader()!.machine)!;
    cluster.lose([survivor]);
    await cluster.writeUnarchived(100);
    site.deploy(survivor);
    expect(await cluster.until(() => site.serving().length === 3)).toBe(true);
    const disk = site.swapDisk(survivor, null);
    cluster.lose(machines);
    bucket.heal();
    history.acceptLoss(0);
    site.mayWakeAfterCrash = true;
    await cluster.start();
    cluster.lose(machines);
    site.swapDisk(survivor, disk);
    expect(await cluster.recover(survivor)).toBe(true);
    expect(await history.check(survivor.instance!)).toBe(true);
  });
});

// The member that began the wake has archived no entry, so the restored state has never included it.
test("a survivor is not fenced by an interrupted wake from before its recovery", () => {
  withCluster(async (cluster) => {
    const { files } = cluster.bucket;
    const [survivor, ...others] = cluster.machines;
    cluster.kill(survivor!);
    cluster.lose(others);
    const [timeline] = await files.timelines();
    const waker = { id: "waker", host: "waker", isSynced: false };
    const claim = { keepsRevision: true, token: wakeToken(99n, 0), check() {} };
    await beginEpoch(files, waker, await endOfTimeline(files, timeline!), claim);
    expect(await cluster.recover(survivor!)).toBe(true);
    await cluster.writeArchived(survivor!);
    for (const machine of others) cluster.site.deploy(machine);
    expect(await cluster.until(() => cluster.site.serving().length === 3)).toBe(true);
    expect(await cluster.history.check(survivor!.instance!)).toBe(true);
    expect(await files.timelines()).toEqual([timeline!]);
  });
});

test("a survivor leaves a timeline alone that an interrupted promotion has replaced", () => {
  withCluster(async (cluster) => {
    const { files } = cluster.bucket;
    const [survivor, ...others] = cluster.machines;
    cluster.lose(others);
    const [timeline] = await files.timelines();
    const operator = { id: "operator", host: "operator", isSynced: false };
    const succession = { successor: timeline!.replace(/1$/, "2"), isPromotion: true };
    await retireTimeline(files, operator, timeline!, succession);
    const { number } = await endOfTimeline(files, timeline!);
    expect(await cluster.recover(survivor!)).toBe(false);
    expect((await endOfTimeline(files, timeline!)).number).toBe(number);
  });
});

// A leader has found a gap, which a delayed write has closed since. Empty members would wake the older timeline.
test("a recovery on a timeline that is not current yet does not pass for a clean stop", () => {
  withCluster(async (cluster) => {
    const { site, bucket, history, machines } = cluster;
    const { files } = bucket;
    const [survivor, ...others] = machines;
    for (const machine of machines) machine.isDeployed = false;
    await Promise.all(site.instances().map((instance) => instance.stop()));
    cluster.lose(others);
    const [parent] = await files.timelines();
    const timeline = parent!.replace(/1$/, "2");
    const { last: start } = await endOfTimeline(files, parent!);
    const begun = { ...(await files.timeline(parent!)), id: "gap", origin: "gap", parent, start };
    await files.createTimeline(timeline, begun);
    writeEpoch(survivor!.disk!, MEMBER_DIRECTORY, { timeline, epoch: 0, timelineId: "gap" });
    const dropBases = (_process, request: string) => {
      if (!request.startsWith(`create ${timeline}/base/`)) return null;
      void site.stage.sleep(0).then(() => bucket.traps.add(dropBases));
      return { delayMs: 0, outcome: "dropped" } as const;
    };
    bucket.traps.add(dropBases);
    expect(await cluster.recover(survivor!)).toBe(true);
    expect(await history.write(survivor!.instance!)).toBe(true);
    cluster.lose([survivor!]);
    for (const machine of machines) site.deploy(machine);
    expect(await cluster.until(() => site.serving().length > 0)).toBe(false);
  });
});
