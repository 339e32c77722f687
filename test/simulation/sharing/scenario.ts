/** Runs a scripted scenario of programs that share a bucket. */
import { expect } from "bun:test";
import { Bucket } from "../archive/bucket.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { History } from "./history.ts";
import { Program } from "./program.ts";

export function scenario(script, latencyMs = 0) {
  return () =>
    expectNoViolation(
      runOnStage({ seed: 1 }, (stage) => ({ run: () => script(toolsOf(stage, latencyMs)) })),
    );
}

function toolsOf(stage, latencyMs) {
  const bucket = new Bucket(stage, latencyMs);
  const history = new History(stage);
  const { objects } = bucket.files.store;
  const requests = [];
  bucket.traps.add(({ name }, request) => {
    requests.push(`${name} ${request}`);
    return null;
  });
  let programCount = 0;
  const write = async (program, count = 1) => {
    for (let left = count; left > 0; left--) expect(await history.write(program)).toBe(true);
  };
  return {
    stage,
    bucket,
    history,
    objects,
    write,
    start: (settings) => new Program(stage, bucket, `p${++programCount}`, settings),
    read: async (program) => expect(await history.read(program)).toBe(true),
    names: (part) => [...objects.keys()].filter((name) => name.includes(part)).sort(),
    requestsOf: ({ name }, kind = "") =>
      requests.filter((request) => request.startsWith(`${name} ${kind}`)),
    /** Writes until the next few names of the log have been used, merged and freed. */
    async freeNames(program) {
      await write(program, 34);
      await stage.sleep(7000);
      await write(program, 34);
    },
    /** Freezes a program as it sends a request, which arrives after a delay. Resolves with the object's name. */
    freezeAt(program, pattern, delayMs, stoppedClocks = "none") {
      return new Promise((resolve) =>
        bucket.traps.add((process, request) => {
          if (process !== program.process || !pattern.test(request)) return null;
          program.freeze(stoppedClocks);
          resolve(request.split(" ")[1]);
          return { delayMs, outcome: "answered" };
        }),
      );
    },
  };
}
