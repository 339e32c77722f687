// Compares permissions with a model that asks every grant about every key, for roles below and above the size from
// which their ranges are shared between users.
import { expect, test } from "bun:test";
import { PermissionType } from "../../api/index.ts";
import { latin1Text, utf8 } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { forEachSeed, runs } from "../../io/testing/test-seed.ts";
import { keyRange } from "./key-ranges.ts";
import { Permissions } from "./permissions.ts";

const { READ, WRITE, READWRITE } = PermissionType;
const ROLE_SIZES = [0, 1, 4, 31, 32, 33, 64];
const OPEN_END = "\0";
/** Keys at which ranges begin and end, in order. Every second one is the immediate successor of another. */
const BOUNDS = Array.from({ length: 50 }, (_, code) => String.fromCharCode(code)).flatMap((key) => [
  key,
  `${key}\0`,
]);
/** The bounds and their successors. Every other key has the permissions of the one before it in this list. */
const KEYS = [...new Set(BOUNDS.flatMap((key) => [key, `${key}\0`]))];

function contains({ key, end }, other) {
  return end === "" ? other === key : other >= key && (end === OPEN_END || other < end);
}

/** Returns a single key, or a range that is short, open, empty or backward. */
function rangeFrom(random, at, openChance) {
  const end = random.chance(0.2) ? "" : (BOUNDS[at - 1 + random.below(9)] ?? OPEN_END);
  return { key: BOUNDS[at], end: random.chance(openChance) ? OPEN_END : end };
}

function randomRole(random, size) {
  const grants = Array.from({ length: size }, () => ({
    permType: random.pick([READ, WRITE, READWRITE]),
    range: rangeFrom(random, random.below(BOUNDS.length), 0.3 / size),
  }));
  const permissions = grants.map(({ permType, range }) => ({
    permType,
    key: utf8(range.key),
    range_end: utf8(range.end),
  }));
  return { name: `${size}`, permissions, grants };
}

/** Returns the keys at which a set begins and ends, alternately. */
function edgesOf(has) {
  return KEYS.filter((key, at) => has(key) !== (at > 0 && has(KEYS[at - 1])));
}

test("users may read and write exactly the keys that one of their roles grants", () => {
  forEachSeed(runs(24), (seed) => {
    const random = new SeededRandom(seed);
    const roles = ROLE_SIZES.map((size) => randomRole(random, size));
    const mixtures = roles.map(() => roles.filter(() => random.chance(0.4)));
    for (const own of [...roles.map((role) => [role]), ...mixtures]) {
      const user = new Permissions(own, false);
      for (const type of random.chance(0.5) ? [READ, WRITE] : [WRITE, READ]) {
        const grants = own
          .flatMap((role) => role.grants)
          .filter(({ permType }) => permType === type || permType === READWRITE);
        const granted = new Set(
          KEYS.filter((key) => grants.some(({ range }) => contains(range, key))),
        );
        const allowed = type === READ ? user.readable : user.writable;
        for (let at = 0; at < BOUNDS.length; at += random.below(6)) {
          const request = rangeFrom(random, at, 0.1);
          const range = keyRange(utf8(request.key), utf8(request.end));
          // The first key needs a permission even if the range is empty.
          const needed = [request.key, ...KEYS.filter((key) => contains(request, key))];
          expect(allowed.covers(range)).toBe(needed.every((key) => granted.has(key)));
          const edges = allowed
            .within(range)
            .flatMap(({ start, end }) => (end ? [start, end] : [start]));
          expect(edges.map((key) => latin1Text(key))).toEqual(
            edgesOf((key) => contains(request, key) && granted.has(key)),
          );
        }
      }
    }
  });
});

test("of the ranges that contain a key, the one that reaches furthest is returned", () => {
  const roles = ["c", "e", "d"].map((end) => ({
    permissions: new Array(32).fill({ permType: READ, key: utf8("a"), range_end: utf8(end) }),
  }));
  expect(new Permissions(roles, false).readable.rangeOf(utf8("b")).end).toEqual(utf8("e"));
});
