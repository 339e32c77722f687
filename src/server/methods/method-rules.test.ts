import { expect, test } from "bun:test";
import { AuditSubjects } from "./audit-subjects.ts";
import { ADMIN, ANYBODY, AUDITED_METHODS, METHOD_RULES, WITHIN } from "./method-rules.ts";

test("each method has its permission checked by the gate, or else by its service", () => {
  const needs = [
    ["nothing", "Authenticate"],
    [ANYBODY, "AuthStatus"],
    ["login", "LeaseTimeToLive MemberList Status"],
    ["root", "MemberAdd MemberRemove MemberUpdate MemberPromote MoveLeader"],
    ["root", "Compact Defragment Downgrade Hash HashKV Snapshot"],
    [ADMIN, "SettingList SettingSet PrefixQuotaList PrefixQuotaSet"],
  ];
  for (const [name, { need }] of Object.entries(METHOD_RULES)) {
    const [expected] = needs.find(([, names]) => names.split(" ").includes(name)) ?? [WITHIN];
    expect(need, name).toBe(expected);
  }
});

test("audited methods name their subject, and can be selected", () => {
  const range = { key: Buffer.from("a"), range_end: Buffer.from("b") };
  const keys = { key: "a", range_end: "b" };
  const put = { key: range.key, lease: 0n };
  const limits = { limit_bytes: 1, puts_per_second: 2 };
  const cases = [
    ["Put", put, { key: "a" }],
    ["DeleteRange", range, keys],
    ["Txn", { success: [{ request_put: put }], failure: [] }, { keys: ["a"], operations: 1 }],
    ["Compact", { revision: 7 }, { compact_revision: 7 }],
    ["LeaseGrant LeaseRevoke", { ID: 26n }, { lease: "1a" }],
    ["MemberAdd", { peerURLs: ["x", "y"] }, { peer_urls: "x,y" }],
    ["MemberRemove MemberUpdate MemberPromote", { ID: 26n }, { member: "1a" }],
    ["MoveLeader", { targetID: 26n }, { member: "1a" }],
    ["Alarm Downgrade", { action: 0 }, null],
    ["Downgrade", { action: 1, version: "3.5" }, { version: "3.5" }],
    ["Defragment AuthEnable AuthDisable", {}, {}],
    ["SettingSet", { name: "s", value: "v" }, { setting: "s", value: "v" }],
    ["PrefixQuotaSet", { prefix: range.key, ...limits }, { prefix: "a", ...limits }],
    ["Authenticate UserAdd UserChangePassword", { name: "u", password: "p" }, { user_name: "u" }],
    ["UserDelete", { name: "u" }, { user_name: "u" }],
    ["UserGrantRole", { user: "u", role: "r" }, { user_name: "u", role: "r" }],
    ["UserRevokeRole", { name: "u", role: "r" }, { user_name: "u", role: "r" }],
    ["RoleAdd", { name: "r" }, { role: "r" }],
    ["RoleDelete", { role: "r" }, { role: "r" }],
    ["RoleGrantPermission", { name: "r", perm: range }, { role: "r", ...keys }],
    ["RoleRevokePermission", { role: "r", ...range }, { role: "r", ...keys }],
  ];
  const audited = new Set(["RestoreBegin", "RestoreCommit", "RestoreAbandon", "Restore"]);
  for (const [names, request, expected] of cases) {
    for (const name of names.split(" ")) {
      const text = METHOD_RULES[name].audit(request, new AuditSubjects(""));
      expect(text === null ? null : JSON.parse(`{${text.slice(1)}}`), name).toEqual(expected);
      audited.add(name);
    }
  }
  expect(new Set(AUDITED_METHODS)).toEqual(audited);
});
