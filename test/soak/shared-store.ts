/**
 * `npm run shared-store -- [--rounds N] [--seed N]` starts and kills programs that share a directory, and their member.
 * It fails if two members have the log open, if an increment is lost or doubled, if a watch misses a change, if a call
 * fails, or if a process is left behind.
 */
import assert from "node:assert/strict";
import { readdirSync, readlinkSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { SeededRandom } from "../../src/io/testing/seeded-random.ts";
import { until } from "../support/until.ts";
import { createProject, membersOf, startProgram } from "../support/user-project.ts";

const PROGRAMS_MAX = 5;

/** A program has a counter of its own, whose every value it can predict, and shares the counter "total". */
const counting = (name) => `
  import assert from "node:assert/strict";
  import { writeSync } from "node:fs";
  const options = { timeout: "1m" };
  let isLeaving = false;
  process.stdin.on("end", () => { isLeaving = true; }).resume();
  const watched = (async () => {
    let previous = 0;
    for await (const { entry } of kv.watch("total", { snapshot: true })) {
      if (previous > 0) assert.equal(Number(entry.text()), previous + 1);
      previous = Number(entry.text());
    }
  })().catch((error) => { if (error.code !== "CANCELED") throw error; });
  for (let count = 1; !isLeaving; count++) {
    assert.equal(await kv.increment("${name}", 1, options), count);
    writeSync(1, await kv.increment("total", 1, options) + "\\n");
  }
  await kv.close();
  await watched;`;

function hasLogOpen(pid) {
  try {
    const files = readdirSync(`/proc/${pid}/fd`);
    return files.some((file) => readlinkSync(`/proc/${pid}/fd/${file}`).endsWith(".wal"));
  } catch {
    return false; // The process has just exited, or closed a file.
  }
}

function signalMembers(store, signal) {
  for (const pid of membersOf(store)) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
  }
}

export async function soakSharedStore(rounds, seed) {
  const random = new SeededRandom(seed);
  const project = await createProject();
  const store = join(project, "store");
  const [all, running] = [[], []];
  const counts = { programKills: 0, memberKills: 0 };

  const check = () => {
    // The second look rules out a member that has exited during the first.
    const owners = membersOf(store).filter(hasLogOpen).filter(hasLogOpen);
    assert(owners.length <= 1, `the members ${owners} run at once`);
    for (const { child, errors } of running) assert.equal(child.exitCode, null, errors);
  };
  const awaitProgress = () => {
    const before = running.map(({ lines }) => lines.length);
    return until(() => {
      check();
      return running.every(({ lines }, at) => lines.length > before[at] + 1);
    });
  };
  const startSome = () => {
    for (let left = 1 + random.below(3); left > 0 && running.length < PROGRAMS_MAX; left--) {
      all.push(startProgram(project, store, counting(`own/${all.length}`)));
      running.push(all.at(-1));
    }
  };
  const endOne = async () => {
    const [program] = running.splice(random.below(running.length), 1);
    const isKilled = random.chance(0.7);
    if (isKilled) program.child.kill("SIGKILL");
    else program.child.stdin.end();
    counts.programKills += Number(isKilled);
    assert.equal(await program.exited, isKilled ? "SIGKILL" : 0, program.errors);
  };
  const endAll = async () => {
    while (running.length > 0) await endOne();
  };
  const killMember = async () => {
    await until(() => {
      check();
      return membersOf(store).length > 0;
    });
    signalMembers(store, random.chance(0.8) ? "SIGKILL" : "SIGTERM");
    counts.memberKills++;
  };

  try {
    const actions = [
      startSome,
      startSome,
      endOne,
      endOne,
      endAll,
      killMember,
      killMember,
      killMember,
    ];
    for (let round = 0; round < rounds; round++) {
      await (running.length === 0 ? startSome : random.pick(actions))();
      // Otherwise the next action hits programs and members that are still starting.
      if (random.chance(0.6)) await awaitProgress();
    }
    await awaitProgress();
    await endAll();
    await until(() => membersOf(store).length === 0);
    const increments = await verifyCounters(project, store, all, counts.programKills);
    await until(() => membersOf(store).length === 0);
    return { ...counts, programs: all.length, increments };
  } finally {
    for (const { child } of running) child.kill("SIGKILL");
    signalMembers(store, "SIGKILL");
    rmSync(project, { recursive: true, maxRetries: 10 });
  }
}

/** Compares the store with what the programs have reported. A killed program may not report its last increment. */
async function verifyCounters(project, store, programs, killCount) {
  const list = 'for await (const entry of kv.list("")) console.log(entry.key, entry.text());';
  const reader = startProgram(project, store, list);
  assert.equal(await reader.exited, 0, reader.errors);
  const stored = new Map(reader.lines.map((line) => line.split(" ")));
  let unreportedMax = 0;
  for (const [at, { lines }] of programs.entries()) {
    const unreported = Number(stored.get(`own/${at}`) ?? 0) - lines.length;
    assert(unreported === 0 || unreported === 1, `the counter ${at} is off by ${unreported}`);
    unreportedMax += unreported;
  }
  assert(unreportedMax <= killCount, "a program that was not killed has missed an increment");
  const results = programs.flatMap(({ lines }) => lines.map(Number));
  const total = Number(stored.get("total") ?? 0);
  assert.equal(new Set(results).size, results.length, "two increments had the same result");
  assert(
    results.every((result) => result <= total),
    "an increment was lost",
  );
  assert(total <= results.length + unreportedMax, "an increment was doubled");
  return 2 * results.length;
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "200" },
      seed: { type: "string", default: String(Date.now() % 1_000_000) },
    },
  });
  console.log(`shared store: ${values.rounds} rounds, seed ${values.seed}`);
  console.log("passed:", await soakSharedStore(Number(values.rounds), Number(values.seed)));
}
