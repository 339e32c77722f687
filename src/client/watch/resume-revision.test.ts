import { expect, test } from "bun:test";
import { resumeRevision } from "./resume-revision.ts";

const events = [{ kv: { mod_revision: 6 } }, { kv: { mod_revision: 7 } }];

test.each([
  ["the creation of a watch without a start revision", 0, { created: true }, 11],
  ["the creation of a watch that has to catch up", 5, { created: true }, 5],
  ["a rejected creation", 0, { created: true, canceled: true }, 0],
  ["events that are older than the header", 5, { events }, 8],
  ["a fragment", 5, { events, fragment: true }, 5],
  ["a progress notification", 5, {}, 11],
  ["a progress notification before the start revision", 20, {}, 20],
  ["a cancellation", 5, { canceled: true }, 5],
])("the resume revision after %s", (_name, next, fields, expected) => {
  expect(resumeRevision(next, { header: { revision: 10 }, events: [], ...fields })).toBe(expected);
});
