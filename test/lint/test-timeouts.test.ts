// A test's own timeout replaces the runner's, so a short one fails whenever the machine is busy.

import { expect, test } from "bun:test";
import { sourceFiles } from "./source-files.ts";
import { codeOf } from "./source-text.ts";

const DECLARATION = /\b(?:test(?:\.\w+)*|(?:before|after)(?:All|Each))\(/g;

/** Returns the arguments of the call whose parenthesis is at `start`, and the position after the call. */
function callAt(code, start) {
  const args = [];
  let [depth, from, end] = [0, start + 1, start];
  do {
    if ("([{".includes(code[end])) depth++;
    if (")]}".includes(code[end])) depth--;
    if (depth === 0 || (depth === 1 && code[end] === ",")) {
      args.push(code.slice(from, end).trim());
      from = end + 1;
    }
  } while (++end < code.length && depth > 0);
  return { args, end };
}

function timeoutsOf(source) {
  const code = codeOf(source);
  return [...code.matchAll(DECLARATION)].flatMap(({ 0: name, index }) => {
    const first = callAt(code, index + name.length - 1);
    const { args } = name.endsWith(".each(") ? callAt(code, first.end) : first;
    return args[name.startsWith("test") ? 2 : 1] || [];
  });
}

test("the timeouts of tests and hooks are found", () => {
  const source = `
    test("none, at all", () => f(1, 2, 3));
    long.test("a", () => {}, Math.max(1, 2),);
    test.concurrent.each([[1, 2, 3]])("b", ({ a, b }) => {}, 3);
    afterAll(() => {}, 4);`;
  expect(timeoutsOf(source)).toEqual(["Math.max(1, 2)", "3", "4"]);
});

test("no test has a shorter timeout than the runner gives it", () => {
  const wrong = ["src", "test", "build"]
    .flatMap((folder) => sourceFiles(folder, { tests: true }))
    .filter(({ text }) => text.includes("bun:test") || text.includes("marks.ts"))
    .flatMap(({ path, text }) => {
      // On CI, simulations get only idle CPU time, and a timeout that is longer than TEST_MS.
      const allowed = path.startsWith("test/simulation/")
        ? /^NO_TIMEOUT$/
        : /^(?:NO_TIMEOUT$|TEST_MS(?:$| [+*] ))/;
      return timeoutsOf(text)
        .filter((timeout) => !allowed.test(timeout))
        .map((timeout) => `${path}: ${timeout}`);
    });
  expect(wrong).toEqual([]);
});
