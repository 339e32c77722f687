import { expect, test } from "bun:test";
import { managementOf } from "./management-of.ts";

test.each([
  [[{ name: "m1" }, { name: "m2" }, { name: "m3" }], 2],
  [[{ name: "m1" }, { name: "m2", isLearner: true }], 0],
])("only founders that are voters are counted: %j", (members, expected) => {
  const member = {
    manager: {
      activity: () => "",
      emptyMembers: () => [],
      otherCluster() {},
      applicantActivities: () => [],
      archiveConflict: null,
    },
    state: { membership: { members: () => members, settings: { clusterSize: () => 3 } } },
  };
  const config = { "initial-cluster": "m2=http://m2:2380,m3=http://m3:2380,m4=http://m4:2380" };
  expect(managementOf({ member, config }).founders).toBe(expected);
});
