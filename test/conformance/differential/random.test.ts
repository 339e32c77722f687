// Random sequences of writes, reads, txns, compactions and leases: after every step both answer the
// same, and at the end both hold the same keys, hashes, leases and history.
//
// CAIRN_DIFFERENTIAL_STEPS makes a run longer.

import { afterAll, beforeAll, test } from "bun:test";
import { runs, testSeed } from "../../../src/io/testing/test-seed.ts";
import { TEST_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import type { Member } from "../../support/reference-etcd.ts";
import { compareSteps, openPair, type Pair } from "./harness.ts";
import type { JsonObject } from "./plain.ts";
import { RandomSequence } from "./random-sequence.ts";
import type { Side } from "./side.ts";

const stepCount = Number(process.env.CAIRN_DIFFERENTIAL_STEPS ?? runs(800));
const unavailable = 14;
const everything = { key: "\0", range_end: "\0" };

/** Whether no key lives at a revision that can be read. There etcd's hash takes in old rows that are still
 * in the file, and cairn's does not (docs/reference/divergence.md), so the hashes are not compared. */
async function isEmptyAt(side: Side, revision: unknown): Promise<boolean> {
  const answer = await side.quiet("KV", "Range", { ...everything, revision, count_only: true });
  return "ok" in answer && Number((answer.ok as JsonObject).count ?? 0) === 0;
}

async function finalState(side: Side, compacted: number): Promise<void> {
  await side.range(everything);
  for (let revision = Math.max(1, compacted); revision <= side.base; revision += 3) {
    await side.range({ ...everything, revision });
    if (revision > compacted && !(await isEmptyAt(side, revision))) {
      await side.call("Maintenance", "HashKV", { revision });
    }
  }
  // Without a revision etcd 3.5 may answer what it kept of a compaction (docs/reference/divergence.md).
  if (!(await isEmptyAt(side, 0))) {
    await side.call("Maintenance", "HashKV", { revision: side.base });
  }
  for (const ID of [11, 12, 13]) await side.call("Lease", "LeaseTimeToLive", { ID, keys: true });
  const watch = side.watch();
  const start_revision = Math.max(1, compacted);
  const id = await watch.create({ ...everything, start_revision, prev_kv: true });
  // The last event is a mark put now, so that the end of the history is known.
  await side.put("mark", "end");
  await watch.eventsUntil(id, (event) => (event.kv as JsonObject).key === "mark");
}

needs("etcd").describe("differential: random sequences", () => {
  const members: Member[] = [];
  let pair: Pair;
  beforeAll(async () => {
    pair = await openPair(members, {});
  });
  afterAll(async () => {
    pair?.reference.close();
    pair?.subject.close();
    await Promise.all(members.map((member) => member.remove()));
  });

  test(
    `${stepCount} steps (CAIRN_SEED=${testSeed})`,
    async () => {
      const sequence = new RandomSequence(testSeed);
      let compacted = 0;
      for (let count = 0; count < stepCount; count++) {
        const step = sequence.next();
        const sides = [pair.reference, pair.subject];
        const isHash = step.name === "HashKV";
        if (isHash && (await isEmptyAt(pair.reference, step.request.revision))) continue;
        for (const side of sides) side.beginStep(0);
        const [answer] = await Promise.all(
          sides.map((side) => side.call(step.service, step.name, step.request)),
        );
        const [expected, seen] = await Promise.all(sides.map((side) => side.finish()));
        compareSteps(expected!, seen!);
        const ok = answer !== undefined && "ok" in answer ? (answer.ok as JsonObject) : null;
        if (answer !== undefined && "error" in answer && answer.error.code === unavailable) {
          throw new Error(`step ${count} ended the server: ${JSON.stringify(step)}`);
        }
        if (ok === null) continue;
        sequence.revision = Number((ok.header as JsonObject).revision);
        if (step.name === "Compact") compacted = Number(step.request.revision);
      }
      await compareFinalStates(pair, compacted);
    },
    TEST_MS + stepCount * 20,
  );
});

async function compareFinalStates(pair: Pair, compacted: number): Promise<void> {
  const sides = [pair.reference, pair.subject];
  await Promise.all(sides.map((side) => side.begin("")));
  await Promise.all(sides.map((side) => finalState(side, compacted)));
  const [expected, seen] = await Promise.all(sides.map((side) => side.finish()));
  compareSteps(expected!, seen!);
}
