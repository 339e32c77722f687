// Compares permissions with a model that asks every grant about every key, for roles below and above the size from
// which their ranges are shared between users.
import { expect, test } from "bun:test";
import { PermissionType } from "../../api/index.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { forEachSeed } from "../../io/testing/test-seed.ts";
import { Permissions } from "./permissions.ts";

const { READ, WRITE, READWRITE } = PermissionType;
const ROLE_SIZES = [0, 1, 31, 32, 33, 64];
const LAST_KEY = 200;
const keysIn = (start, end) => Array.from({ length: end - start }, (_, at) => start + at);

function randomRole(random, size) {
  const permissions = Array.from({ length: size }, () => {
    const start = 1 + random.below(LAST_KEY);
    return {
      permType: [READ, WRITE, READWRITE][random.below(3)],
      key: Uint8Array.of(start),
      range_end: Uint8Array.of(start + 1 + random.below(5)),
    };
  });
  return { name: `${size}`, permissions };
}

test("users may read and write exactly the keys that one of their roles grants", () => {
  forEachSeed(16, (seed) => {
    const random = new SeededRandom(seed);
    const roles = ROLE_SIZES.map((size) => randomRole(random, size));
    const mixtures = roles.map(() => roles.filter(() => random.chance(0.5)));
    for (const own of [...roles.map((role) => [role]), ...mixtures]) {
      const user = new Permissions(own, false);
      for (const type of random.chance(0.5) ? [READ, WRITE] : [WRITE, READ]) {
        const granted = new Set(
          own
            .flatMap(({ permissions }) => permissions)
            .filter(({ permType }) => permType === type || permType === READWRITE)
            .flatMap(({ key, range_end }) => keysIn(key[0], range_end[0])),
        );
        const allowed = type === READ ? user.readable : user.writable;
        for (const start of keysIn(1, LAST_KEY)) {
          const end = start + 1 + random.below(8);
          const range = { start: Uint8Array.of(start), end: Uint8Array.of(end) };
          const expected = keysIn(start, end).filter((key) => granted.has(key));
          const within = allowed
            .within(range)
            .flatMap((part) => keysIn(part.start[0], part.end[0]));
          expect([allowed.covers(range), within]).toEqual([
            expected.length === end - start,
            expected,
          ]);
        }
      }
    }
  });
});
