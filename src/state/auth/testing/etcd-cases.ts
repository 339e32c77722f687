/** Roles whose behavior depends on the internals of etcd. The seeds are fixed, because etcd's results are recorded. */
import { SeededRandom } from "../../../io/testing/seeded-random.ts";

const LETTERS = [..."abcdefghijklmnopqrstuvwxyz"];

/** Returns lists of [key, range end] to grant in order. Many keys are equal, and no two ends are. */
export function grantsToSort() {
  const random = new SeededRandom(1);
  return Array.from({ length: 150 }, () => {
    const keys = LETTERS.slice(0, 2 + random.below(14));
    const common = random.pick(keys);
    const commonChance = random.pick([0, 0.3, 0.5, 0.8]);
    return Array.from({ length: 53 }, (_, at) => [
      random.chance(commonChance) ? common : random.pick(keys),
      `z${at}`,
    ]);
  });
}

/** Returns users, each with the [key, range end] of its roles in order, and backward ranges to request. */
export function backwardRequests() {
  const random = new SeededRandom(2);
  return Array.from({ length: 60 }, () => ({
    grants: Array.from({ length: 2 + random.below(24) }, () => {
      const at = random.below(16);
      return [
        LETTERS[at],
        random.pick(["", "", LETTERS[at + 1], LETTERS[at + 1 + random.below(12)] ?? "\0"]),
      ];
    }),
    requests: Array.from({ length: 60 }, () => {
      const at = 1 + random.below(18);
      return [LETTERS[at], LETTERS[random.below(at + 1)]];
    }),
  }));
}
