import { expect, test } from "bun:test";
import { FlagSet } from "../../args/index.ts";
import { GLOBAL_FLAGS } from "../global-flags.ts";
import { restoreCommandLine } from "./restore-text.ts";

const BACKUP = { ETCD_ARCHIVE: "s3://bucket/a?region=b", ETCD_ARCHIVE_KEY_FILE: "my keys" };

test.each([
  ["./store", BACKUP, "ETCD_ARCHIVE='s3://bucket/a?region=b' ETCD_ARCHIVE_KEY_FILE='my keys' "],
  ["./store", {}, ""],
  ["localhost:1", BACKUP, ""],
])("the undo for %s with %j begins with %p", (endpoint, environment, variables) => {
  const flags = new FlagSet(GLOBAL_FLAGS);
  flags.parse([`--endpoints=${endpoint}`]);
  expect(restoreCommandLine({ environment }, flags, 7, false)).toBe(
    `${variables}cairn ctl restore --at 7 --endpoints ${endpoint}`,
  );
});
