import { describe, expect, spyOn, test } from "bun:test";
import { budget, STEP_UNITS } from "../../base/budget.ts";
import { BunRandom } from "../../io/bun/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { NOBODY } from "../../state/auth/index.ts";
import { unitsOf } from "../../state/auth/testing/test-auth.ts";
import { openTokens } from "./open-tokens.ts";
import { SimpleTokens } from "./simple-tokens.ts";

function open(ttlMs = 300_000) {
  const clock = new SimClock();
  const state = { appliedIndex: 10 };
  const random = new BunRandom();
  const appliedIndex = () => state.appliedIndex;
  const tokens = new SimpleTokens({ clock, random, ttlMs, appliedIndex });
  const waited: string[] = [];
  const wait = (token: string) => tokens.whenDecided(token, () => waited.push(token));
  return { clock, state, tokens, waited, wait };
}

describe("SimpleTokens", () => {
  test("a token counts for its user as long as it is used", () => {
    const { clock, tokens } = open();
    tokens.assign("ann", "letters.10");
    for (let i = 0; i < 3; i++) {
      clock.advance(200_000);
      expect(tokens.identityOf("letters.10", 7)).toEqual({ userName: "ann", authRevision: 7 });
    }
    clock.advance(300_000);
    expect(tokens.identityOf("letters.10", 7)).toBeNull();
    expect(clock.pendingCount).toBe(0);
  });

  test("after a pause of the member, a token lasts only for a grace period", () => {
    const clock = new SimClock();
    const parts = { clock, random: new BunRandom(), appliedIndex: () => 10 };
    const tokens = openTokens({ kind: "simple", ttlMs: 2000 }, parts);
    tokens.shared!.assign("ann", "letters.10");
    tokens.shared!.assign("bob", "unused.10");
    clock.stand(60_000);
    clock.advance(1500);
    expect(tokens.identityOf("letters.10", 7)).not.toBeNull();
    clock.advance(1000);
    expect(tokens.identityOf("unused.10", 7)).toBeNull();
    clock.advance(2000);
    expect(tokens.identityOf("letters.10", 7)).toBeNull();
  });

  test("many tokens that expire together are removed in steps", () => {
    const { clock, tokens } = open();
    for (let i = 0; i < 5000; i++) tokens.assign("ann", `letters.${i}`);
    clock.stand(300_000);
    let stepCount = 0;
    for (let before = budget.total; clock.runNext(400_000); before = budget.total, stepCount++) {
      expect(budget.total - before).toBeLessThan(STEP_UNITS + 1);
    }
    expect(stepCount).toBeWithin(10, 30);
  });

  test("who logs in for each request loses the oldest tokens, and nobody else does", () => {
    const { clock, tokens } = open();
    tokens.assign("ann", "letters.10");
    for (let i = 0; i < 20_001; i++) tokens.assign("loop", `letters.${100 + i}`);
    const count = (text: string) => tokens.identityOf(text, 7) !== null;
    expect(["letters.10", "letters.100", "letters.101"].map(count)).toEqual([true, false, true]);
    tokens.revoke("loop");
    expect(["letters.10", "letters.101", "letters.20100"].map(count)).toEqual([true, false, false]);
    clock.advance(301_000);
    expect(clock.pendingCount).toBe(0);
  });

  test("no two tokens have the same letters, and nothing but letters", () => {
    const { tokens } = open();
    const made: string[] = [];
    for (let i = 0; i < 100; i++) tokens.create(NOBODY, (letters) => made.push(letters));
    expect(new Set(made).size).toBe(100);
    for (const letters of made) expect(letters).toMatch(/^[A-Za-z]{16}$/);
  });

  test("only a token whose entry is still to come is undecided", () => {
    const { tokens } = open();
    tokens.assign("ann", "known.11");
    const texts = ["known.11", "past.10", "future.11", "none", "bad.x", "bad.99x", ".", "a.1.99"];
    expect(texts.filter((text) => !tokens.isDecided(text))).toEqual(["future.11", "a.1.99"]);
  });

  test("who waits goes on with the entry, after a while without it, and at the end", () => {
    const { clock, state, tokens, waited, wait } = open();
    for (const token of ["a.11", "b.12", "c.13"]) wait(token);
    tokens.onApplied();
    expect(waited).toEqual([]);
    state.appliedIndex = 11;
    tokens.onApplied();
    expect(waited).toEqual(["a.11"]);
    clock.advance(6000);
    expect(waited).toEqual(["a.11"]);
    clock.advance(1000);
    expect(waited).toEqual(["a.11", "b.12", "c.13"]);
    expect(clock.pendingCount).toBe(0);
    wait("d.14");
    tokens.stop();
    expect(waited.at(-1)).toBe("d.14");
    expect(clock.pendingCount).toBe(0);
    tokens.stop();
  });

  test("so many may wait, and the next one does not", () => {
    const { tokens, waited, wait } = open();
    for (let i = 0; i < 10_000; i++) wait("a.11");
    expect(waited).toEqual([]);
    wait("b.11");
    expect(waited).toEqual(["b.11"]);
    tokens.stop();
  });

  test("each waiter continues as soon as its own entry is applied", () => {
    const { state, tokens, waited, wait } = open();
    for (const token of ["a.12", "a.11", "a.13"]) wait(token);
    while (++state.appliedIndex <= 13) {
      tokens.onApplied();
      expect(waited.splice(0)).toEqual([`a.${state.appliedIndex}`]);
    }
  });

  test("all letters are equally likely", () => {
    // Every byte value occurs equally often, and each call returns only one of them.
    let calls = 0;
    const random = { fill: (bytes) => bytes.fill(calls++) };
    const tokens = new SimpleTokens({ clock: new SimClock(), random });
    const made = [];
    for (let i = 0; i < 52 * 8; i++) tokens.create(NOBODY, (letters) => made.push(letters));
    const counts = Object.values(Object.groupBy(made, String)).map(({ length }) => length);
    expect(counts).toEqual(new Array(52).fill(8));
  });

  test("a token has expired even if the sweep has not reached it", () => {
    const { clock, tokens } = open(1000);
    for (let i = 0; i < 2000; i++) tokens.assign("ann", `a.${i}`);
    clock.advance(1000);
    expect(tokens.identityOf("a.1999", 7)).toBeNull();
    tokens.assign("ann", "later");
    clock.advance(2000);
    expect(tokens.identityOf("later", 7)).toBeNull();
  });

  test("tokens are revoked for one user or for all, also after others have expired", () => {
    const { clock, tokens } = open(2000);
    const valid = () => ["ann", "bob"].filter((token) => tokens.identityOf(token, 7) !== null);
    tokens.assign("ann", "old");
    clock.advance(1000);
    for (const name of ["ann", "bob"]) tokens.assign(name, name);
    clock.advance(1000);
    tokens.revoke("unknown");
    expect(valid()).toEqual(["ann", "bob"]);
    tokens.revoke("ann");
    expect(valid()).toEqual(["bob"]);
    tokens.revoke(null);
    expect(valid()).toEqual([]);
  });

  test("visiting, removing and revoking tokens count against the work budget", () => {
    const { clock, tokens } = open(2000);
    for (let i = 0; i < 200; i++) tokens.assign(i < 100 ? "ann" : "bob", `a.${i}`);
    const sweep = () => clock.advance(1000);
    expect([sweep, () => tokens.revoke("ann"), sweep].map(unitsOf).map(Math.round)).toEqual([
      10, 25, 50,
    ]);
  });

  test("nothing is kept of a user whose tokens have expired or are revoked", () => {
    const { clock, tokens } = open(1000);
    for (const end of [
      () => clock.advance(1000),
      () => tokens.revoke("ann"),
      () => tokens.revoke(null),
    ]) {
      using set = spyOn(Map.prototype, "set");
      tokens.assign("ann", "a.1");
      end();
      expect(set.mock.contexts.map(({ size }) => size)).toEqual([0, 0]);
    }
  });

  test("above 100,000 tokens in total, a user keeps only 100", () => {
    const { tokens } = open();
    for (let i = 0; i < 100_000; i++) tokens.assign(`user${i % 10}`, `a.${i}`);
    expect(tokens.identityOf("a.9", 7)).not.toBeNull();
    for (let i = 0; i < 102; i++) tokens.assign("ann", `b.${i}`);
    expect([0, 1, 2].filter((i) => tokens.identityOf(`b.${i}`, 7) !== null)).toEqual([2]);
  });
});
