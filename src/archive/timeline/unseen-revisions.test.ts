import { expect, test } from "bun:test";
import { recoveryToken } from "../writer/sleep.ts";
import { RECOVERY_REVISIONS_MIN, unseenRevisions } from "./unseen-revisions.ts";

const EMPTY_ARCHIVE = { clock: { wallMs: () => 1000 }, list: async () => [] };

test("a wake skips the revisions of a recovery whose raise was not archived", async () => {
  const end = { timeline: "00000000000000ab-0001", wallMs: 1000, last: { index: 5 } };
  const unseen = (takeover) => unseenRevisions(EMPTY_ARCHIVE, { ...end, takeover });
  expect(await unseen(undefined)).toBeLessThan(RECOVERY_REVISIONS_MIN);
  expect(await unseen({ token: recoveryToken("a") })).toBeGreaterThan(RECOVERY_REVISIONS_MIN);
});
