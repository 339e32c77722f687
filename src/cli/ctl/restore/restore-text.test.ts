import { expect, test } from "bun:test";
import { FlagSet } from "../../args/index.ts";
import { GLOBAL_FLAGS } from "../global-flags.ts";
import { restoreCommandLine } from "./restore-text.ts";

const BACKUP = { ETCD_ARCHIVE: "s3://bucket/a?region=b", ETCD_ARCHIVE_KEY_FILE: "my keys" };

const STORE = `${process.cwd()}/store`;
const SERVICE = { AWS_PROFILE: "test", AWS_SECRET_ACCESS_KEY: "secret" };

test.each([
  [
    "./store",
    BACKUP,
    "ETCD_ARCHIVE='s3://bucket/a?region=b' ETCD_ARCHIVE_KEY_FILE='my keys' ",
    STORE,
  ],
  ["./store", SERVICE, "", STORE],
  ["s3://bucket/a", SERVICE, "AWS_PROFILE=test ", "s3://bucket/a"],
  ["localhost:1", { ...BACKUP, ...SERVICE }, "", "localhost:1"],
  ["localhost:1", { ETCDCTL_ENDPOINTS: "localhost:1" }, "", "localhost:1"],
  ["", {}, "", "127.0.0.1:2379"],
])("the undo for %p with %j begins with %p", (endpoint, environment, variables, printed) => {
  const flags = new FlagSet(GLOBAL_FLAGS);
  flags.parse(endpoint === "" ? [] : [`--endpoints=${endpoint}`]);
  expect(restoreCommandLine({ environment }, flags, 7, false)).toBe(
    `${variables}cairn ctl restore --at 7 --endpoints ${printed}`,
  );
});
