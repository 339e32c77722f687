import { expect, test } from "bun:test";
import { METHODS } from "../../api/index.ts";
import { learnerServes } from "./learner-rules.ts";

const read = { compare: [], success: [{ request_range: {} }], failure: [] };
const ALL_READS =
  "Alarm AuthStatus Hash HashKV KeyHistory Leader LeaseLeases Observe PrefixQuotaList Range RangeStream " +
  "RevisionAt RoleGet RoleList SettingList Snapshot Status Txn UserGet UserList Watch";

test.each([
  [false, false, "Snapshot Status"],
  [true, false, "KeyHistory Range RevisionAt Snapshot Status"],
  [false, true, ALL_READS],
  [true, true, ALL_READS],
])("serializable %p, following etcd %p: a learner serves %s", (serializable, follows, names) => {
  const served = METHODS.map(({ name }) => name).filter((name) =>
    learnerServes(name, { ...read, action: 0, serializable }, follows),
  );
  expect(served.sort().join(" ")).toBe(names);
});

test.each([
  [{ request_put: {} }],
  [{ request_delete_range: {} }],
  [{ request_txn: { ...read, failure: [{ request_put: {} }] } }],
])("a follower of etcd rejects a transaction with %j, which would enter the log", (operation) => {
  expect(learnerServes("Txn", { ...read, failure: [operation] }, true)).toBe(false);
});

test("a follower of etcd serves nested reads unless they are large, and changes no alarm", () => {
  const nested = (count) => ({ ...read, success: Array(count).fill({ request_txn: read }) });
  expect(learnerServes("Txn", nested(1024), true)).toBe(true);
  expect(learnerServes("Txn", nested(1025), true)).toBe(false);
  expect(learnerServes("Txn", nested(1), false)).toBe(false);
  for (const action of [1, 2]) expect(learnerServes("Alarm", { action }, true)).toBe(false);
});
