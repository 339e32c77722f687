// Scripted runs in which wall clocks are wrong. A restore by time must return the right state, or say that it cannot
// know it. `mutants.ts` has the change of the source that makes each of these tests fail.

import { expect } from "bun:test";
import { findEnd } from "../../../src/archive/index.ts";
import { long } from "../../support/marks.ts";
import { runScenario } from "./scenario.ts";
import { DAY_MS, HOUR_MS } from "./stage.ts";

const { test } = long;

test("a timeline that began under a slow clock is not used for earlier times", () =>
  runScenario("backup", async (run) => {
    const old = await run.start(null, -20_000);
    const first = await run.write(old);
    const atMs = await run.quiet(3000);
    await run.stop(old);
    const restored = await run.startCopy(-HOUR_MS);
    const second = await run.write(restored);
    await run.restores.promote(restored.timeline(), restored.startMs);

    expect(await run.keysAt(atMs)).toBe("unknown");
    expect(await run.keysAt(await run.quiet(3000))).toEqual([first, second]);
  }));

test("no base is dated by a clock that has just gone back", () =>
  runScenario("backup", async (run) => {
    const member = await run.start();
    const first = await run.write(member);
    const atMs = await run.quiet(3000);
    // The audit after the second write is still reading when the third one is archived and the clock goes back.
    const audit = run.delay(/^list \S+\/base\//, 1500);
    await Promise.all([run.write(member), audit]);
    await run.write(member);
    member.setClock(-2 * DAY_MS);
    await run.quiet(2000);

    expect(await run.keysAt(atMs)).toEqual([first]);
  }));

test("a clock that was ahead is not trusted because the next one is behind", () =>
  runScenario("synced", async (run) => {
    const member = await run.start();
    const keys = [await run.write(member)];
    for (const offsetMs of [8000, -HOUR_MS]) {
      member.setClock(offsetMs);
      keys.push(await run.write(member));
    }
    member.setClock(0);
    const atMs = await run.quiet(8000);
    keys.push(await run.write(member));

    expect(await run.objects(/\/clock\//)).toHaveLength(1);
    expect(await run.keysAt(atMs)).toBe("unknown");
    expect(await run.keysAt(await run.quiet(10_000))).toEqual(keys);
  }));

test("a clock that is behind is not trusted because the previous one was ahead", () =>
  runScenario("synced", async (run) => {
    const member = await run.start();
    const keys = [await run.write(member)];
    const atMs = await run.quiet(8000);
    for (const offsetMs of [DAY_MS, -7000, 0]) {
      member.setClock(offsetMs);
      keys.push(await run.write(member));
    }

    expect(await run.objects(/\/clock\//)).toHaveLength(1);
    expect(await run.keysAt(atMs)).toBe("unknown");
    expect(await run.keysAt(await run.quiet(3000))).toEqual(keys);
  }));

test("a timeline that began under a fast clock does not vouch for later clocks", () =>
  runScenario("synced", async (run) => {
    const member = await run.start(null, HOUR_MS);
    const keys: string[] = [];
    for (const offsetMs of [0, 8000, 8000, 0]) {
      member.setClock(offsetMs);
      keys.push(await run.write(member));
    }
    const atMs = await run.quiet(8000);
    keys.push(await run.write(member));

    expect(await run.objects(/\/clock\//)).toHaveLength(2);
    expect(await run.keysAt(atMs)).toBe("unknown");
    expect(await run.keysAt(await run.quiet(3000))).toEqual(keys);
  }));

test("a takeover under a slow clock does not date the writes before it", () =>
  runScenario("synced", async (run) => {
    const old = await run.start();
    const first = await run.write(old);
    const earlyMs = Math.round(run.stage.nowMs);
    const atMs = await run.quiet(8000);
    old.setClock(DAY_MS);
    await run.write(old);
    const timeline = old.timeline();
    old.kill();
    // The successor ends before it has archived an entry, which would record the step of the clock.
    const successor = run.fleet.start(old.disk);
    successor.setClock(-7000);
    await run.delay(/^create \S+\/log\//, 0);
    successor.kill();
    await run.quiet(100);

    expect((await findEnd(run.bucket.files, timeline))!.takeover).not.toBeNull();
    expect(await run.keysAt(atMs)).toBe("unknown");
    expect(await run.keysAt(earlyMs)).toEqual([first]);
  }));

test("a clock that was briefly ahead does not postdate synced writes that wait for the store", () =>
  runScenario("synced", async (run) => {
    const member = await run.start();
    run.bucket.disturb("stalled", 3000, null);
    const writes = [run.write(member)];
    await run.quiet(100);
    writes.push(run.write(member));
    for (const offsetMs of [20_000, 0]) {
      await run.quiet(1000);
      member.setClock(offsetMs);
    }
    expect([...(await run.latest()).keys]).toEqual([]);
    const keys = await Promise.all(writes);

    expect(await run.keysAt(await run.quiet(3000))).toEqual(keys);
  }));

test("a slow clock at an idle stop does not expire a lease", () =>
  runScenario("synced", async (run) => {
    const before = await run.start(null, -HOUR_MS);
    const lease = await run.fleet.clients.grant(before, 60);
    await run.stop(before, true);
    const after = await run.start(before.disk);
    await run.quiet(5000);

    expect(after.member!.state.lessor.has(lease!)).toBe(true);
  }));
