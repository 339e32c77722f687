import { expect, test } from "bun:test";
import { viewOf } from "./witness-view.ts";

const FACTS = {
  failure: null,
  hasRead: true,
  isJoined: true,
  isArchiveKnown: true,
  isTermForeign: false,
};
const RECORD = { holder: 0n };

test.each([
  ["later-term", RECORD, {}, /^failed .* an old copy of its disk/],
  ["later-term", null, {}, /^waiting .* member 2 is connected/],
  [null, RECORD, { isJoined: false }, /^waiting .* member 2 is running and sees the same/],
  [null, null, { hasRead: false, isJoined: false }, /^waiting .* the witness has been read/],
  ["membership-change", RECORD, {}, /^waiting .* member 2 has confirmed/],
  ["outdated-log", RECORD, {}, /^waiting .* member 2 has sent/],
  ["outdated-log", RECORD, { isArchiveKnown: false }, /^waiting .* the archive has been read/],
])("the view names the cause of the obstacle %p (%#)", (obstacle, record, facts, expected) => {
  const { state, message } = viewOf({
    ...FACTS,
    ...facts,
    witness: { peer: 2n, record, obstacle },
  });
  expect(`${state} ${message}`).toMatch(expected);
});
