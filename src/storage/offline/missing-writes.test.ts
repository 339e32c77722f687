import { expect, spyOn, test } from "bun:test";
import * as logs from "../start/lost-commit.ts";
import { missingWritesError } from "./missing-writes.ts";

test.each([
  ["data/member/snap/db", "data/member/wal"],
  ["member.replaced//snap//db", "member.replaced/wal"],
  ["snap/db", "./wal"],
  ["./db", "../wal"],
  ["data/member/snap/db.copy", null],
  ["mysnap/db", null],
])("the database %s is compared with the log %p", (path, walDirectory) => {
  using find = spyOn(logs, "findMissingWrites").mockReturnValue(null);
  expect(missingWritesError(null, path, () => {})).toBeNull();
  expect(find.mock.calls).toEqual([[null, path, walDirectory]]);
});
