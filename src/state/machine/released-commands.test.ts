import { expect, test } from "bun:test";
import { AlarmType, encoded, encodeTxnRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { COMMAND_ROWS, commandRow } from "../../base/command-table.ts";
import { releaseWith } from "../../base/releases.ts";
import { alarmGate } from "./alarm-gate.ts";
import { COMMAND_NAMES, CommandKind } from "./command.ts";

/** Members of different releases apply the same log, so the numbers, releases and alarms must never change. */
const RELEASED = `
1 put Put 0.1.0 CORRUPT NOSPACE etcd=4
2 deleteRange DeleteRange 0.1.0 CORRUPT etcd=5
3 txn Txn 0.1.0 CORRUPT NOSPACE etcd=6
4 compaction Compaction 0.1.0 CORRUPT housekeeping etcd=7 any-user
5 leaseGrant LeaseGrant 0.1.0 CORRUPT NOSPACE etcd=8 any-user
6 leaseRevoke LeaseRevoke 0.1.0 CORRUPT etcd=9
7 leaseCheckpoint LeaseCheckpoint 0.1.0 housekeeping any-size time etcd=11 any-user omitted
8 alarm Alarm 0.1.0 memory housekeeping etcd=10 any-user
9 clusterVersionSet ClusterVersionSet 0.1.0 housekeeping any-size etcd=1300 any-user omitted
10 memberAttributesSet ClusterMemberAttrSet 0.1.0 housekeeping any-size etcd=1301 any-user
11 authEnable AuthEnable 0.2.0 etcd=1000
12 authDisable AuthDisable 0.2.0 etcd=1011
13 authenticate Authenticate 0.2.0 housekeeping etcd=1012 any-user
14 authUserAdd AuthUserAdd 0.2.0 memory etcd=1100
15 authUserDelete AuthUserDelete 0.2.0 etcd=1101
16 authUserChangePassword AuthUserChangePassword 0.2.0 etcd=1103
17 authUserGrantRole AuthUserGrantRole 0.2.0 memory etcd=1104
18 authUserRevokeRole AuthUserRevokeRole 0.2.0 etcd=1105
19 authRoleAdd AuthRoleAdd 0.2.0 memory etcd=1200
20 authRoleDelete AuthRoleDelete 0.2.0 etcd=1201
21 authRoleGrantPermission AuthRoleGrantPermission 0.2.0 memory etcd=1203
22 authRoleRevokePermission AuthRoleRevokePermission 0.2.0 etcd=1204
23 downgradeInfoSet DowngradeInfoSet 0.2.0 etcd=1302 any-user
24 settingSet SettingSet 0.2.0 memory omitted
25 prefixQuotaSet PrefixQuotaSet 0.2.0 memory omitted
26 clusterSizeSet ClusterSizeSet 0.3.0 omitted
27 restore Restore 0.4.0
28 raiseRevision RaiseRevision 0.4.0
29 deadlineGrant LeaseGrant 0.4.0 CORRUPT NOSPACE
30 deadlineUpdate LeaseCheckpoint 0.4.0 housekeeping any-size time
31 idempotentWrite IdempotentWrite 0.4.0
32 expiringWrite ExpiringWrite 0.5.0
33 boundedExpiry LeaseCheckpoint 0.5.0 housekeeping any-size
34 clockStep ClockStep 0.5.0 housekeeping time omitted
35 compactWhenFullSet CompactWhenFullSet 0.5.0 omitted
36 deadlineWrite DeadlineWrite 0.6.0 housekeeping any-size
`
  .trim()
  .split("\n");

const request = encoded(encodeTxnRequest, { success: [{ request_put: { key: utf8("k") } }] });

function describeCommand([key, kind]) {
  const alarms = ["CORRUPT", "NOSPACE"].filter((name) =>
    alarmGate({ isActive: (type) => type === AlarmType[name] }, { kind, request }),
  );
  const row = commandRow(kind);
  const rules = [
    row.memoryCheck === "proposer" && "memory",
    row.isHousekeeping && "housekeeping",
    !row.hasSizeLimit && "any-size",
    row.isTimeMark && "time",
    row.inEtcd && `etcd=${row.inEtcd.field}`,
    row.inEtcd?.checksUser === false && "any-user",
    row.exportAs === "omitted" && "omitted",
  ].filter(Boolean);
  return [kind, key, COMMAND_NAMES[kind], releaseWith(kind).version, ...alarms, ...rules].join(" ");
}

test("released commands keep their rules", () => {
  const released = Object.entries(CommandKind).slice(0, RELEASED.length);
  expect(released.map(describeCommand)).toEqual(RELEASED);
});

test("a new command takes the next number, and does not claim a release that lacks it", () => {
  expect(COMMAND_ROWS.map(({ kind }) => kind)).toEqual(COMMAND_ROWS.map((_, at) => at + 1));
  for (const { firstRelease } of COMMAND_ROWS.slice(RELEASED.length)) {
    expect(Bun.semver.order(firstRelease, commandRow(RELEASED.length).firstRelease)).toBe(1);
  }
});
