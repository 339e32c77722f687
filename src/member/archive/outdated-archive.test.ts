import { expect, test } from "bun:test";
import { ARCHIVE_OMITTED_FILE } from "../../base/archive-option.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { writeTextFile } from "../../storage/index.ts";
import { EPOCH_FILE } from "./epoch-file.ts";
import { recordArchiveUse } from "./outdated-archive.ts";

test("an archive counts as omitted only until the next start that has it", () => {
  const { options } = new MemberWorld().start().member;
  const directory = `${options.dataDirectory}/member`;
  const isOmittedAfter = (hasArchive) => {
    recordArchiveUse(options, hasArchive);
    return options.disk.exists(`${directory}/${ARCHIVE_OMITTED_FILE}`);
  };
  expect(isOmittedAfter(false)).toBe(false);
  writeTextFile(options.disk, `${directory}/${EPOCH_FILE}`, "{}");
  expect([true, false, false, true].map(isOmittedAfter)).toEqual([false, true, true, false]);
});
