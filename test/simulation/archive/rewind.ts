/**
 * Lets a bucket or a machine go back in time under a single member. It uses a store of its own whose clients are
 * scripted, because nothing is promised for a request within a lease of the change.
 */
import { ArchiveProblem } from "../../../src/archive/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { Bucket } from "./bucket.ts";
import { Fleet } from "./fleet.ts";
import type { Instance } from "./instance.ts";
import { Ledger } from "./ledger.ts";
import type { Profile } from "./profile.ts";
import { Rejections } from "./rejections.ts";
import { RestoreChecks, restore } from "./restores.ts";
import { between, DAY_MS, type Stage } from "./stage.ts";

export const REWINDS = [
  "emptied prefix",
  "copy from before the start",
  "copy from after the start",
  "reverted machine",
] as const;
export const NEXT_STEPS = ["read", "write", "stop", "wait"] as const;
/** Time in which an idle instance checks and repairs its archive. */
const NOTICE_MS = 45_000;

export interface Rewind {
  readonly event: (typeof REWINDS)[number];
  /** Whether the old instance writes the timeline of a rollback, whose name a new store does not use. */
  readonly isRolledBack: boolean;
  readonly oldWrites: number;
  readonly idleMs: number;
  /** What becomes of the instance that starts after the event. */
  readonly successor: "none" | "runs" | "stops";
  readonly newWrites: number;
  /** What the old instance does first when it continues. */
  readonly next: (typeof NEXT_STEPS)[number];
}

export function drawRewind(random: SeededRandom): Rewind {
  const event = random.pick(REWINDS);
  const isReverted = event === "reverted machine";
  return {
    event,
    isRolledBack: random.chance(0.3),
    oldWrites: 1 + random.below(12),
    idleMs: between(random, 4000, 9000),
    successor: isReverted ? "stops" : random.pick(["none", "runs", "stops"]),
    newWrites: (isReverted ? 20 : 1) + random.below(12),
    next: random.pick(NEXT_STEPS),
  };
}

export async function checkRewind(stage: Stage, profile: Profile, rewind: Rewind): Promise<void> {
  const { production: deployment, isInMemory, latencyMs } = profile;
  const { event, successor, next } = rewind;
  stage.announce(event, JSON.stringify(rewind));
  const bucket = new Bucket(stage, latencyMs);
  const ledger = new Ledger(stage, { ...profile, mode: "backup" });
  const parts = { stage, bucket, ledger, deployment, thinkMs: 1e9 * DAY_MS, isInMemory };
  const fleet = new Fleet("rewind", parts);
  const write = async (instance: Instance, count: number): Promise<Instance> => {
    await instance.ready;
    for (let i = 0; i < count; i++) {
      if ((await fleet.clients.write(instance)) === null)
        stage.report("no-progress", `${instance.name} rejects a write: ${instance.reason}`);
      if (!deployment.isSynced) await stage.sleep(deployment.intervalMs);
    }
    return instance;
  };

  let putBack = bucket.copy();
  await (await write(fleet.start(null), 2)).stop();
  if (event === "copy from before the start") putBack = bucket.copy();
  if (rewind.isRolledBack) {
    const rejections = new Rejections(stage, bucket, ledger, fleet);
    const restores = new RestoreChecks(stage, bucket, ledger, profile, rejections);
    await restores.rollBack(await restore(bucket.files, { kind: "newest" }));
  }
  const old = await write(fleet.start(null), 1);
  if (event === "copy from after the start") putBack = bucket.copy();
  await write(old, rewind.oldWrites);
  const timeline = old.timeline();
  let expected = await fleet.clients.scan(old);
  await stage.sleep(rewind.idleMs);
  while (!old.isArchiverIdle()) await stage.sleep(100);
  old.pause();
  await stage.sleep(4000);
  if (event !== "reverted machine") putBack();

  let owner = old;
  if (successor !== "none") {
    owner = await write(fleet.start(null), rewind.newWrites);
    expected = await fleet.clients.scan(owner);
    if (successor === "stops") await owner.stop();
    if (event === "reverted machine") await removeTakeovers(bucket);
    bucket.onCreate = (name, _, sender) => {
      // After a clean stop of the successor, the process may discard its state and take over as a new instance.
      if (successor === "stops" && old.latest !== old) return;
      if (sender === old.process && /^timelines\/|\/(?:log|base)\//.test(name))
        stage.report("two-writers", `${old.name} wrote ${name} into the store of ${owner.name}`);
    };
  }
  old.resume();
  if (next === "wait") await stage.sleep(NOTICE_MS);
  const written = next === "write" ? await fleet.clients.write(old) : null;
  const read = next === "read" ? await fleet.clients.scan(old) : null;
  if (owner !== old && (written ?? read) !== null)
    stage.report("replaced-serves", `${old.name} served a ${next} after the ${event}`);
  if (written !== null) expected.add(written.key);
  await old.stop();
  if (owner !== old && !old.isReplaced)
    stage.report("two-writers", `${old.name} has not noticed ${owner.name}`);
  if ((await owner.stop()) !== "stopped")
    stage.report("stop-failed", `${owner.name} ends with: ${owner.reason}`);

  // A copy from before a rollback marks the earlier timeline as current, so the operator must choose.
  const mustChoose = owner === old && rewind.isRolledBack && event === "copy from before the start";
  const state = await restore(bucket.files, { kind: "newest" }, mustChoose ? timeline : "");
  if (state instanceof ArchiveProblem) return stage.report("restore-failed", state.message);
  const wrong = [...expected.symmetricDifference(state.keys)];
  if (wrong.length > 0) stage.report("lost-write", `the ${event} lost or revived ${wrong}`);
}

/** The simulator cannot copy a process. So a successor plays the machine's future, which had no takeover. */
async function removeTakeovers(bucket: Bucket): Promise<void> {
  const names = (await bucket.files.store.list("")).map(({ name }) => name);
  const marker = names.findLast((name) => name.includes("/takeover/"));
  bucket.empty((name) => name.replace("/log/", "/takeover/") !== marker);
}
