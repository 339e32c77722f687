// When a program replaces the member of its directory.
import { expect, mock, spyOn, test } from "bun:test";
import { greetingOf } from "../../base/control-protocol.ts";
import { BUCKET_UNAVAILABLE } from "../../base/embedding-messages.ts";
import { CAIRN_VERSION } from "../../base/version.ts";
import * as executables from "./executable-path.ts";
import { canSucceed, isOutdated } from "./handover.ts";
import * as privateMembers from "./private-member.ts";

const OWN = { archive: "s3://bucket/backup", keyFile: "/keys" };
const OTHER_KEYS = { ...OWN, keyFile: "" };
const OTHER_ADDRESS = { ...OWN, archive: "s3://bucket/backup-2" };
const [OLDER, NEWER, OUTAGE] = ["0.9.0", "100.0.0", BUCKET_UNAVAILABLE];

/** Replaces the member that checks the archive. */
function checking(failure, release = mock()) {
  return spyOn(privateMembers, "startPrivateMember").mockImplementation(async () => {
    if (failure) throw new Error(failure);
    return { release };
  });
}

test.each([
  ["stays", CAIRN_VERSION, OWN, OWN, "not checked"],
  ["stays", NEWER, OWN, OWN, "not checked"],
  ["is replaced", OLDER, undefined, undefined, "not checked"],
  ["is replaced", OLDER, OWN, OWN, ""],
  ["is replaced", CAIRN_VERSION, undefined, OWN, ""],
  ["is replaced", NEWER, undefined, OWN, ""],
  ["is replaced", CAIRN_VERSION, OTHER_KEYS, OWN, ""],
  ["stays with a warning", OLDER, OWN, OWN, "denied"],
  ["stays with a warning", OLDER, OTHER_KEYS, OWN, OUTAGE],
  ["fails: wrong key", CAIRN_VERSION, OTHER_KEYS, OWN, "wrong key"],
  [`fails: ${OUTAGE}`, CAIRN_VERSION, OTHER_ADDRESS, OWN, OUTAGE],
  [`fails: ${OUTAGE}`, CAIRN_VERSION, undefined, OWN, OUTAGE],
  ["fails: another program backs it up", OLDER, OWN, undefined, ""],
])("a member %s (%s, row %#)", async (expected, version, members, backup, failure) => {
  using _check = checking(failure);
  const report = mock(() => true);
  const outcome = await isOutdated(greetingOf(members, version), { backup, report }).then(
    (isReplaced) => (isReplaced ? "is replaced" : "stays"),
    ({ message }) => `fails: ${message.split(",")[0]}`,
  );
  expect(outcome + (report.mock.calls.length > 0 ? " with a warning" : "")).toBe(expected);
});

test("only a program that can continue the backups succeeds another", async () => {
  const [report, release] = [mock(() => true), mock()];
  using check = checking("", release);
  expect(await canSucceed(false, {})).toBe(true);
  expect(await canSucceed(true, {})).toBe(false);
  expect(await canSucceed(true, { backup: OWN, report })).toBe(true);
  expect(check.mock.calls).toMatchObject([
    [
      { archive: OWN.archive, flags: { "archive-key-file": "/keys", "archive-sync": false } },
      { isRestart: false },
    ],
  ]);
  expect(release).toHaveBeenCalledTimes(1);
  check.mockRejectedValue(new Error("denied"));
  expect(await canSucceed(true, { backup: OWN, report })).toBe(false);
  expect(report.mock.calls).toEqual([[expect.stringMatching(/earlier program: denied$/)]]);
});

test("a program whose package has been replaced leaves the member alone", async () => {
  using _check = checking("");
  using _version = spyOn(executables, "installedVersion").mockReturnValue(NEWER);
  expect(await canSucceed(true, { backup: OWN, report: () => true })).toBe(false);
  await expect(isOutdated(OLDER, {})).rejects.toThrow("is installed now");
});
