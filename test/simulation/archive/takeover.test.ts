// Scripted starts beside an owner without --archive-sync. `mutants.ts` has changes that make these tests fail.

import { expect, test } from "bun:test";
import { ClientCall } from "../clients/client-call.ts";
import type { Instance } from "./instance.ts";
import { hasFoundOwner } from "./rejections.ts";
import { runScenario, type Scenario } from "./scenario.ts";
import { MINUTE_MS } from "./stage.ts";

function besideOwner(script: (run: Scenario, owner: Instance, key: string) => Promise<void>): void {
  runScenario("backup", async (run) => {
    const owner = await run.start();
    const key = await run.write(owner);
    await run.quiet(3000);
    await script(run, owner, key);
  });
}

async function expectRefusal(run: Scenario, owner: Instance, newcomer: Instance): Promise<void> {
  expect(await run.stage.within(MINUTE_MS, newcomer.ended)).toBe("refused");
  expect(newcomer.reason).toSatisfy(hasFoundOwner);
  const key = await run.write(owner);
  expect((await run.latest()).keys).toContain(key);
  expect(owner.isReplaced).toBe(false);
}

test("an empty member does not replace an idle owner", () =>
  besideOwner((run, owner) => expectRefusal(run, owner, run.fleet.start(null))));

test("an old disk does not take the cluster back from its running successor", () =>
  besideOwner(async (run, crashed) => {
    crashed.kill();
    const owner = await run.start();
    await run.write(owner);
    await expectRefusal(run, owner, run.fleet.restart(crashed));
  }));

test("an empty member replaces a crashed owner after 15 s of silence", () =>
  besideOwner(async (run, owner, key) => {
    owner.kill();
    const successor = await run.start();
    expect(successor.readyMs - successor.startMs).toBeWithin(15_000, 18_000);
    expect(await run.fleet.clients.scan(successor)).toContain(key);
  }));

test("the late upload of a crashed owner only delays its successor", () =>
  besideOwner(async (run, owner) => {
    const upload = run.delay(/^create .*\/log\//, 8000);
    const write = await run.fleet.clients.write(owner);
    await upload;
    owner.kill();
    const successor = run.fleet.start(null);
    expect(await run.stage.within(26_000, successor.ready)).toBe(true);
    expect(await run.fleet.clients.scan(successor)).toContain(write!.key);
  }));

test("a start that overlaps a clean stop continues at once, with every write", () =>
  besideOwner(async (run, owner, first) => {
    const successor = run.fleet.start(null);
    const keys = [first];
    while (run.stage.nowMs < successor.startMs + 20_000) keys.push(await run.write(owner));
    await run.stop(owner);
    expect(await run.stage.within(3000, successor.ready)).toBe(true);
    expect(await run.fleet.clients.scan(successor)).toEqual(new Set(keys));
  }));

test("an owner that responds just before the takeover is not replaced", () =>
  besideOwner(async (run, owner) => {
    owner.pause();
    const newcomer = run.fleet.start(null);
    await run.delay(/^create .*\/takeover\//, 1500);
    owner.resume();
    await expectRefusal(run, owner, newcomer);
  }));

test("of two starts after a crash, one takes over and stays", () =>
  besideOwner(async (run, crashed) => {
    crashed.kill();
    const both = [run.fleet.start(null), run.fleet.start(null)];
    const owner = await Promise.race(both.map((each) => each.ready.then(() => each)));
    await expectRefusal(run, owner, both.find((each) => each !== owner)!);
  }));

test("an owner that gains a member while it is asked is not replaced for its silence", () =>
  besideOwner(async (run, owner) => {
    const newcomer = run.fleet.start(null);
    await run.delay(/^create .*\/standby\//, 0);
    const request = { peerURLs: ["http://m2.test:2380"], isLearner: true };
    const call = new ClientCall(() => {});
    owner.process.input(0, () => owner.member!.services.cluster.memberAdd(request, call));
    expect(await newcomer.ended).toBe("refused");
    expect(newcomer.reason).toContain("membership changed");
  }));
