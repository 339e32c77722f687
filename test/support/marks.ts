// The two marks that decide whether a test runs: it may be long, and it may need something that not every machine has.
//
//   long.test(name, body);
//   needs("etcd").describe(name, body);
//   long.needs("linux", "root").test.concurrent(name, body);
//   const { describe, test } = long; // for a whole file
//
// A skipped test has the reason in its name, from which the runner counts the two kinds.

import { beforeAll, describe, test } from "bun:test";
import { testShare } from "../../src/io/testing/test-seed.ts";
import { missingOf, type Requirement } from "./requirements.ts";

/** Whether tests that take seconds run, which `CAIRN_SHARE=1` selects. */
export const hasLongTests = testShare >= 1;

const unmarked = { test, describe, beforeAll, needs };

/** Declares tests that take seconds. */
export const long = hasLongTests ? unmarked : skipped("[long]", describe.skip);

/** Declares tests that are skipped where a requirement is missing. A complete run fails instead. */
export function needs(...requirements: Requirement[]) {
  const missing = missingOf(requirements);
  // A group counts as one skipped test, because its body may already use what is missing.
  return missing.length === 0 ? unmarked : skipped(`[needs ${missing.join(", ")}]`, test.skip);
}

function skipped(reason: string, skipGroup) {
  const mark = {
    test: withReason(test.skip, reason),
    describe: withReason(skipGroup, reason),
    beforeAll() {},
    needs: () => mark,
  };
  return mark;
}

function withReason(skip, reason: string) {
  const declare = (name, body) => skip(`${name} ${reason}`, body);
  declare.each = (rows) => withReason(skip.each(rows), reason);
  declare.concurrent = declare;
  declare.serial = declare;
  return declare;
}
