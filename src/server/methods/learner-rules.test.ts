import { expect, test } from "bun:test";
import { METHODS } from "../../api/index.ts";
import { learnerServes } from "./learner-rules.ts";

const read = { success: [{ request_range: {} }], failure: [] };
const ALL_READS =
  "AuthStatus Hash HashKV KeyHistory Leader LeaseLeases Observe PrefixQuotaList Range RangeStream " +
  "RevisionAt RoleGet RoleList SettingList Snapshot Status Txn UserGet UserList Watch";

test.each([
  [false, false, "Snapshot Status"],
  [true, false, "KeyHistory Range RevisionAt Snapshot Status"],
  [false, true, ALL_READS],
  [true, true, ALL_READS],
])("serializable %p, following etcd %p: a learner serves %s", (serializable, follows, names) => {
  const served = METHODS.map(({ name }) => name).filter((name) =>
    learnerServes(name, { ...read, serializable }, follows),
  );
  expect(served.sort().join(" ")).toBe(names);
});

test.each([[{ request_put: {} }], [{ request_delete_range: {} }], [{ request_txn: read }]])(
  "a follower of etcd rejects a transaction with %j, which would enter the log",
  (operation) => {
    expect(learnerServes("Txn", { ...read, failure: [operation] }, true)).toBe(false);
  },
);
