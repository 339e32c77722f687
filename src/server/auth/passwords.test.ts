import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { newBunDigest } from "../../io/bun/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { User } from "../../state/auth/index.ts";
import { newTestRandom } from "../testing/test-random.ts";
import { Passwords } from "./passwords.ts";

const ANN: User = { name: "ann", passwordHash: utf8("right"), roles: [], hasNoPassword: false };

/** Uses each password as its own hash. A check takes 50 ms. */
function open() {
  const clock = new SimClock();
  const verified: string[] = [];
  const passwords = new Passwords({
    clock,
    newDigest: newBunDigest,
    random: newTestRandom(),
    cost: 4,
    hasher: {
      hash: (password, _cost, done) => void clock.setTimer(50, () => done(password)),
      verify: (password, hash, done) => {
        verified.push(password);
        clock.setTimer(50, () => done(password === hash));
      },
    },
  });
  const answers: boolean[] = [];
  const login = (password: string, address = "thief", call = { aborted: false }) =>
    passwords.check("ann", ANN, password, address, call, (isRight) => answers.push(isRight));
  const invent = (name: string, address: string) =>
    passwords.check(name, undefined, "guess", address, { aborted: false }, () => {});
  return { clock, verified, answers, login, invent };
}

test("guesses are slow, also when each has a connection of its own and many come at once", () => {
  const { clock, verified, login } = open();
  for (let second = 0; second < 60; second++) {
    for (let i = 0; i < 20; i++) login(`guess ${second} ${i}`, `[::1]:${2000 + 20 * second + i}`);
    clock.advance(1000);
  }
  expect(verified.length).toBeLessThan(25);
  login("right", "[::2]:2000");
  clock.advance(100);
  expect(verified.at(-1)).toBe("right");
});

test("many logins with one right password cost one check, and none of them waits", () => {
  const { clock, verified, answers, login } = open();
  for (let i = 0; i < 500; i++) expect(login("right")).toBe(true);
  clock.advance(50);
  expect(answers).toEqual(new Array(500).fill(true));
  expect(verified).toEqual(["right"]);
});

test("the first wrong passwords cost no wait, and the later ones up to 10 seconds", () => {
  const { clock, verified, login } = open();
  const waits: number[] = [];
  for (let i = 0; i < 14; i++) {
    const startMs = clock.monotonicMs();
    expect(login(`guess ${i}`)).toBe(true);
    while (verified.length === i) clock.advance(10);
    waits.push(clock.monotonicMs() - startMs);
    clock.advance(50);
  }
  expect(waits.slice(0, 5)).toEqual([0, 0, 0, 0, 0]);
  expect(waits[5]).toBeGreaterThan(0);
  expect(waits.at(-1)).toBeGreaterThan(9000);
  expect(Math.max(...waits)).toBeLessThanOrEqual(10_000);
});

test("names that strangers invent keep nobody out who connects from elsewhere", () => {
  const { clock, answers, login, invent } = open();
  const taken = [1, 2, 3].map((thief) => {
    let count = 0;
    while (invent(`name ${count}`, `thief ${thief}`)) count++;
    return count;
  });
  expect(taken).toEqual([500, 250, 125]);
  expect(login("right", "owner")).toBe(true);
  clock.advance(200);
  expect(answers).toEqual([true]);
});

test("whoever has a network of IPv6 keeps nobody out with all its addresses", () => {
  const { clock, answers, login, invent } = open();
  for (let i = 1; i < 2000; i++) invent(`name ${i}`, `[2001:db8:1:2::${i.toString(16)}]:4711`);
  for (const owner of ["[2001:db8:1:3::1]:1", "[::ffff:10.0.0.1]:1"]) {
    expect(login("right", owner)).toBe(true);
  }
  clock.advance(300);
  expect(answers).toEqual([true, true]);
});

test("callers that wait for the same wrong password leave room for others", () => {
  const { clock, answers, login } = open();
  for (let i = 0; i < 10; i++) login(`guess ${i}`);
  clock.advance(1000);
  while (login("the same guess"));
  answers.length = 0;
  expect(login("right", "owner")).toBe(true);
  clock.advance(100);
  expect(answers).toContain(true);
});

test("attempts with the empty password delay no login", () => {
  const { clock, answers, login } = open();
  for (const password of [...new Array(20).fill(""), "right"]) {
    login(password);
    clock.advance(50);
  }
  expect(answers).toEqual([...new Array(20).fill(false), true]);
});

test("a waiting check is dropped once all of its callers have left, and is not counted as a failure", () => {
  const { clock, verified, answers, login } = open();
  const call = { aborted: false };
  for (const password of ["first", "second"]) login(password, "other");
  for (const password of ["a", "b", "c", "d", "e", "shared"]) login(password, "user", call);
  login("shared", "user");
  call.aborted = true;
  clock.advance(150);
  expect(answers.filter((answer) => answer === null)).toHaveLength(5);
  login("right", "user");
  expect(verified).toEqual(["first", "second", "shared", "right"]);
});
