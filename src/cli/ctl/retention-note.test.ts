import { expect, test } from "bun:test";
import { retentionNote } from "./retention-note.ts";

test.each([
  ["", "revision", "1h", expect.stringMatching(/^Warning: .* keeps 1h of history/)],
  ["", "revision", "5", expect.stringMatching(/counts revisions.* on this member\./)],
  ["periodic", "revision", "1000", expect.stringMatching(/counts hours.* is periodic$/)],
  ["periodic", "revision", "1h", null],
  ["", "revision", "0", null],
])(
  "the note for the mode %p over the flag %p, with a retention of %s",
  (value, flag, amount, note) => {
    const retention = { name: "auto-compaction-retention", value: amount, flag: "0" };
    const settings = [{ name: "auto-compaction-mode", value, flag }, retention];
    expect(retentionNote(settings, { flags: { endpoints: "a:1" } })).toEqual(note);
  },
);
