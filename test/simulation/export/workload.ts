/** Proposes every kind of log command, over so few keys, leases and users that the commands affect each other. */
import * as api from "../../../src/api/index.ts";
import { concatBytes, utf8 } from "../../../src/base/bytes.ts";
import { ENTRY_COMMAND } from "../../../src/base/entry-kind.ts";
import { uint64Bytes } from "../../../src/database/index.ts";
import { MEMBER_ITSELF } from "../../../src/state/auth/index.ts";
import { CLUSTER_SIZE } from "../../../src/state/cluster/index.ts";
import {
  CommandKind,
  encodeCommand,
  encodeExpiringWrite,
  encodeRestoreCancellation,
} from "../../../src/state/machine/index.ts";

export const PASSWORD = "secret";
const hashedPassword = btoa("$2b$04$A9Trb753Wv4Du7PeqihYIuuxgtXDheA/7bUJmFWHffYty0JA5npMe");
/** Leases begin almost this long ago, so that they soon expire under cairn, but not while etcd is being checked. */
const TTL = 3600;
const FREQUENT = ["put", "txn", "deleteRange", "idempotentWrite", "deadlineWrite", "deadlineWrite"];

const CODECS = new Map(Object.entries(api));
const message = (type, fields = {}) => api.encoded(CODECS.get(`encode${type}Request`), fields);

/** Returns a function for each kind of command, which creates a random request for a member. */
export function requestMakers(random, member) {
  const key = (count = 40) => utf8(`k${random.below(count)}`);
  const lease = () => BigInt(1 + random.below(6));
  const user = () => random.pick(["ann", "bob"]);
  const role = () => random.pick(["reader", "writer"]);
  const nowMs = () => Math.floor(member.options.clock.wallMs());
  const second = () => Math.floor(nowMs() / 1000);
  // Deadlines are multiples of 200 ms, so that several leases expire with one entry.
  const startMs = () => (Math.ceil(nowMs() / 200) + random.below(10)) * 200 - TTL * 1000;
  const revision = () => Math.max(1, member.state.store.revision() - random.below(10));
  const put = () => ({ key: key(), value: key(), lease: random.chance(0.3) ? lease() : 0n });
  const grant = () => message("LeaseGrant", { ID: lease(), TTL, start_ms: startMs() });
  const wrap = (kind, request) => encodeExpiringWrite(startMs(), TTL * 1000, kind, request);
  const expiringPut = () =>
    wrap(
      CommandKind.put,
      message("Put", { key: key(200), lease: BigInt(10 + random.below(1e9)), ttl_ms: TTL * 1000 }),
    );
  const expiry = () =>
    message("LeaseCheckpoint", {
      now_ms: nowMs(),
      revision_bytes_max: 512 << 10,
      checkpoints: [{ ID: lease(), start_ms: startMs() }],
    });
  const range = { key: utf8("k"), range_end: utf8("k3") };
  return {
    put: () => message("Put", put()),
    deleteRange: () => message("DeleteRange", { key: key() }),
    txn: () =>
      message("Txn", {
        compare: [{ key: key(), version: random.below(2) }],
        success: [{ request_range: { key: key(), revision: revision() } }, { request_put: put() }],
        failure: [{ request_delete_range: { key: key() } }],
      }),
    compaction: () => message("Compaction", { revision: revision() }),
    leaseGrant: () => message("LeaseGrant", { ID: lease(), TTL }),
    leaseRevoke: () =>
      message("LeaseRevoke", { ID: lease(), deadline_ms: random.pick([undefined, 1]) }),
    leaseCheckpoint: () =>
      message("LeaseCheckpoint", { checkpoints: [{ ID: lease(), remaining_TTL: TTL - 1 }] }),
    alarm: () =>
      message("Alarm", {
        action: random.chance(0.2) ? 1 : 2,
        memberID: 1n,
        alarm: api.AlarmType.NOSPACE,
      }),
    clusterVersionSet: () => message("MembershipClusterVersionSet", { ver: "3.7.0" }),
    memberAttributesSet: () => {
      const { id, name, clientUrls, newestCommand } = member.state.membership.member(
        member.memberId,
      );
      return message("MembershipClusterMemberAttrSet", {
        member_ID: id,
        member_attributes: { name, client_urls: clientUrls },
        newest_command: newestCommand,
      });
    },
    authEnable: () => message("AuthEnable"),
    authDisable: () => message("AuthDisable"),
    authenticate: () => message("InternalAuthenticate", { name: user(), simple_token: "token" }),
    authUserAdd: () => message("AuthUserAdd", { name: user(), hashedPassword }),
    authUserDelete: () => message("AuthUserDelete", { name: user() }),
    authUserChangePassword: () =>
      message("AuthUserChangePassword", { name: user(), hashedPassword }),
    authUserGrantRole: () => message("AuthUserGrantRole", { user: user(), role: role() }),
    authUserRevokeRole: () => message("AuthUserRevokeRole", { name: user(), role: role() }),
    authRoleAdd: () => message("AuthRoleAdd", { name: role() }),
    authRoleDelete: () => message("AuthRoleDelete", { role: role() }),
    authRoleGrantPermission: () =>
      message("AuthRoleGrantPermission", { name: role(), perm: { permType: 2, ...range } }),
    authRoleRevokePermission: () => message("AuthRoleRevokePermission", { role: role(), ...range }),
    downgradeInfoSet: () => message("MembershipDowngradeInfoSet", { enabled: false }),
    settingSet: () => message("SettingSet", { name: "max-txn-ops", value: "200" }),
    prefixQuotaSet: () => message("PrefixQuotaSet", { prefix: key(), limit_bytes: 1 << 20 }),
    clusterSizeSet: () => message("SettingSet", { name: CLUSTER_SIZE, value: "3" }),
    // A restore that takes effect needs an image, so stopped-cluster.ts runs it.
    restore: () => encodeRestoreCancellation("0123456789abcdef"),
    raiseRevision: () => message("Compaction", { revision: 1000 }),
    deadlineGrant: grant,
    deadlineUpdate: expiry,
    idempotentWrite: () => {
      const number = random.below(30);
      const hashes = new Uint8Array(40).fill(number, 8);
      const request = message("Put", { key: utf8(`k${number}`) });
      return concatBytes([Uint8Array.of(CommandKind.put, ...hashes, 0), uint64Bytes(1e6), request]);
    },
    expiringWrite: expiringPut,
    boundedExpiry: expiry,
    clockStep: () => message("LeaseCheckpoint", { second: second() }),
    compactWhenFullSet: () => message("SettingSet", { name: "compact-when-full", value: "true" }),
    deadlineWrite: () => {
      if (random.chance(0.8)) return expiringPut();
      if (random.chance(0.5)) return wrap(CommandKind.deadlineGrant, grant());
      const unused = message("LeaseCheckpoint", { checkpoints: [{ ID: lease() }] });
      return encodeExpiringWrite(nowMs(), TTL * 1000, CommandKind.deadlineWrite, unused);
    },
  };
}

function propose({ process, member }, name, request, { userName, authRevision } = MEMBER_ITSELF) {
  const data = encodeCommand(CommandKind[name], 1, 1, userName, authRevision, request);
  process.input(1, () => member.parts.loop.propose(ENTRY_COMMAND, data));
}

export function addRoot(leader) {
  propose(leader, "authUserAdd", message("AuthUserAdd", { name: "root", hashedPassword }));
  propose(
    leader,
    "authUserGrantRole",
    message("AuthUserGrantRole", { user: "root", role: "root" }),
  );
}

/** Proposes a random command, unless its name is one of `excluded`. */
export function proposeRandom(random, instance, excluded) {
  const { member } = instance;
  const name = random.pick(random.chance(0.5) ? FREQUENT : Object.keys(CommandKind));
  if (excluded.includes(name)) return;
  const ann = { userName: "ann", authRevision: member.state.auth.revision() };
  propose(
    instance,
    name,
    requestMakers(random, member)[name](),
    random.chance(0.2) ? ann : MEMBER_ITSELF,
  );
}
