import { expect, test } from "bun:test";
import { TEST_MS } from "../support/limits.ts";
import { long } from "../support/marks.ts";
import { referenceDirectory } from "../support/reference.ts";
import { etcdVersions } from "./mover/etcd-versions.ts";
import { moveRound } from "./mover/round.ts";

/** In place with three members, and by following. */
const seeds = [10, 12];

long.needs("etcd").describe("random moves from etcd to cairn", () => {
  test(
    `lose nothing (seeds ${seeds.join(", ")})`,
    async () => {
      const versions = etcdVersions([referenceDirectory()!]);
      const results = await Promise.all(
        seeds.map((seed) => moveRound({ seed, versions, movesMax: 1 })),
      );
      expect(results.map(({ failure }) => failure)).toEqual(seeds.map(() => null));
    },
    TEST_MS,
  );
});
