// Compares what a member shows in each phase with recorded.json, which lists the observations by their result.
// Clients and platforms depend on all of them. To run the table on a release, name its executable in CAIRN_BINARY.

import { expect } from "bun:test";
import { freePort } from "../../../support/cluster/ports.ts";
import { WAIT_MS } from "../../../support/limits.ts";
import { long, needs } from "../../../support/marks.ts";
import { callsOf, observationsOf, WAITS } from "./observations.ts";
import { PHASES, Scene } from "./phases.ts";
import RECORDED from "./recorded.json";

/** Time after which a request that is expected to wait has done so. A slow machine can only confirm that. */
const WAITING_MS = 1000;
const RESPONSE_MS_MAX = 30_000;
const RETRY_MS = 250;
/** Stands for all methods that a phase does not list. */
const OTHER_METHODS = "*";

/** Repeats the observations until all of them match in the same round, because the phase may not have begun yet. */
async function expectRecorded(observations, recorded) {
  const names = Object.keys(observations);
  const resultOf = (name) =>
    Object.keys(recorded).find((result) => recorded[result].split(" ").includes(name));
  const expected = names.map((name) => [name, resultOf(name) ?? resultOf(OTHER_METHODS)]);
  const observe = async ([name, result]) => {
    const signal = AbortSignal.timeout(result === WAITS ? WAITING_MS : RESPONSE_MS_MAX);
    return [name, await observations[name](signal)];
  };
  const endMs = performance.now() + WAIT_MS;
  let observed = await Promise.all(expected.map(observe));
  while (!Bun.deepEquals(observed, expected) && performance.now() < endMs) {
    await Bun.sleep(RETRY_MS);
    observed = await Promise.all(expected.map(observe));
  }
  expect(Object.fromEntries(observed)).toEqual(Object.fromEntries(expected));
}

long.needs("etcd").describe("the ports, probes and methods of a member", () => {
  for (const [phase, enter] of Object.entries(PHASES)) {
    const needed = phase.startsWith("waiting for space") ? ["linux", "root", "mount"] : [];
    needs(...needed).test.concurrent(`that is ${phase}`, async () => {
      const metrics = await freePort();
      await using scene = new Scene(metrics);
      await enter(scene);
      const { clientPort: client, peerPort: peer } = scene.member.place;
      const { ports, methods } = RECORDED[phase];
      await expectRecorded(observationsOf({ client, peer, metrics }), ports);
      if (methods !== undefined) await expectRecorded(callsOf(client), methods);
      expect(scene.member.isRunning, scene.member.logTail()).toBe(true);
    });
  }
});
