// Scripted runs of the member that `open` starts for a bucket.

import { expect, test } from "bun:test";
import { findEnd, readNextObject } from "../../../src/archive/index.ts";
import { BUCKET_UNAVAILABLE } from "../../../src/base/embedding-messages.ts";
import { long } from "../../support/marks.ts";
import { runScenario } from "./scenario.ts";

const runOpened = (script) => runScenario("synced", script, { embedding: "opened" }, true);
const upload = (run) => run.bucket.files.store.create("member/snap/db", new Uint8Array(1));

test("an uploaded data directory is refused before anything is written", () =>
  runOpened(async (run) => {
    await upload(run);
    const member = run.fleet.start(null);
    expect(await member.ready).toBe(false);
    expect(member.reason).toEndWith('"Move a store" in docs/guides/embedding.md');
    expect(await run.objects(/./)).toEqual(["member/snap/db"]);
  }));

test("it is also refused in a bucket that was only checked before", () =>
  runOpened(async (run) => {
    await run.bucket.files.prepare();
    await upload(run);
    expect(await run.fleet.start(null).ready).toBe(false);
  }));

long.test("an existing store opens beside an upload, without looking for it", () =>
  runOpened(async (run) => {
    await run.stop(await run.start());
    await upload(run);
    void run.delay(/member\//, 0);
    await run.start();
    expect(run.bucket.traps.size).toBe(1);
  }),
);

test.each(["rejecting", "silent"])("a start reports a %s bucket as unavailable", (fault) =>
  runOpened(async (run) => {
    run.bucket.disturb(fault, 100_000, null);
    const member = run.fleet.start(null);
    await member.ended;
    expect(member.reason).toEndWith(BUCKET_UNAVAILABLE);
  }),
);

test("a stop whose audit never ends records the last revision, and warns of no loss", () =>
  runOpened(async (run) => {
    const member = await run.start();
    const timeline = member.timeline();
    await run.write(member);
    const revision = member.member.state.store.revision();
    for (let count = 0; count < 20; count++) void run.delay(/^list /, 9000);
    await run.stop(member);

    const end = await findEnd(run.bucket.files, timeline);
    const { marks } = await readNextObject(run.bucket.files, { ...end, number: end.number - 1 });
    expect(marks.at(-1).revision).toBe(revision);
    expect(run.trace.filter((line) => line.includes("may lack writes"))).toEqual([]);
  }));

test("the archive's own work makes the member check its memory", () =>
  runOpened(async (run) => {
    const member = await run.start();
    const callers = [];
    member.member.parts.memory.note = () => callers.push(new Error().stack);
    await run.write(member);
    expect(callers.join()).toContain("paced");
  }));

test("a member without free memory merges nothing, and catches up when it has some", () =>
  runOpened(async (run) => {
    const member = await run.start();
    const { memory } = member.member.parts;
    const mergedAfterWrites = async (roomBytes) => {
      memory.roomBytes = () => roomBytes;
      for (let count = 0; count < 8; count++) await run.write(member);
      return run.objects(/\/merged\//);
    };
    const before = await run.objects(/\/merged\//);
    expect(await mergedAfterWrites(0)).toEqual(before);
    expect(await mergedAfterWrites(64 << 20)).not.toEqual(before);
  }));
