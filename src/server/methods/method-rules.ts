/**
 * The table of all RPCs: the permission that each one requires, and its subject in the audit log. A method without
 * a permission does not compile, so a new one is never open by mistake (CVE-2026-33413).
 */
import {
  DowngradeRequestDowngradeAction,
  type MethodName,
  type Rpcs,
  type Unary,
} from "../../api/index.ts";
import {
  type AuditSubjects,
  alarmOf,
  fieldsText,
  leaseText,
  memberOf,
  quotaOf,
  roleOf,
  settingOf,
  targetOf,
  urlsOf,
  userOf,
} from "./audit-subjects.ts";

/** Open to everybody, but an invalid token is refused, so that its client logs in again. */
export const ANYBODY = "anybody";

/** Requires root, and a token from after the last change of its user's password. For cairn's own methods. */
export const ADMIN = "admin";

/**
 * Checked by the service, because the need depends on the request. Reads are checked when they are
 * answered, commands when they are applied.
 */
export const WITHIN = "within the service";

/** Permission that a method requires while authentication is on. */
export type MethodNeed = StreamNeed | typeof ANYBODY | typeof ADMIN;
export type StreamNeed = "nothing" | "login" | "root" | typeof WITHIN;

export interface MethodRule<Request = never> {
  readonly need: MethodNeed;
  /**
   * Returns the subject of a call as fields of its audit line, or null for a call that is not
   * logged. Methods without it are never audited.
   */
  readonly audit?: (request: Request, about: AuditSubjects) => string | null;
}

type RuleOf<Handler> =
  Handler extends Unary<infer Request, infer _>
    ? MethodRule<Request>
    : { readonly need: StreamNeed };

const noSubject = (): string => "";

export const METHOD_RULES: {
  readonly [Key in keyof Rpcs as Capitalize<Key>]: RuleOf<Rpcs[Key]>;
} = {
  Range: { need: WITHIN },
  RangeStream: { need: WITHIN },
  Put: { need: WITHIN, audit: (request, about) => about.put(request) },
  DeleteRange: { need: WITHIN, audit: (request, about) => about.range(request) },
  Txn: { need: WITHIN, audit: (request, about) => about.txn(request) },
  Compact: { need: "root", audit: ({ revision }) => `,"compact_revision":${revision}` },

  Watch: { need: WITHIN },

  LeaseGrant: { need: WITHIN, audit: ({ ID }) => leaseText(ID) },
  LeaseRevoke: { need: WITHIN, audit: ({ ID }) => leaseText(ID) },
  LeaseKeepAlive: { need: WITHIN },
  LeaseTimeToLive: { need: "login" },
  LeaseLeases: { need: WITHIN },

  MemberAdd: { need: "root", audit: urlsOf },
  MemberRemove: { need: "root", audit: memberOf },
  MemberUpdate: { need: "root", audit: memberOf },
  MemberPromote: { need: "root", audit: memberOf },
  MemberList: { need: "login" },

  Alarm: { need: WITHIN, audit: alarmOf },
  Status: { need: "login" },
  Defragment: { need: "root", audit: noSubject },
  Hash: { need: "root" },
  HashKV: { need: "root" },
  Snapshot: { need: "root" },
  MoveLeader: { need: "root", audit: targetOf },
  Downgrade: {
    need: "root",
    audit: ({ action, version }) =>
      action === DowngradeRequestDowngradeAction.VALIDATE ? null : fieldsText({ version }),
  },

  SettingList: { need: ADMIN },
  SettingSet: { need: ADMIN, audit: settingOf },
  PrefixQuotaList: { need: ADMIN },
  PrefixQuotaSet: { need: ADMIN, audit: quotaOf },

  KeyHistory: { need: WITHIN },
  RevisionAt: { need: WITHIN },

  AuthEnable: { need: WITHIN, audit: noSubject },
  AuthDisable: { need: WITHIN, audit: noSubject },
  AuthStatus: { need: ANYBODY },
  Authenticate: { need: "nothing", audit: userOf },
  UserAdd: { need: WITHIN, audit: userOf },
  UserGet: { need: WITHIN },
  UserList: { need: WITHIN },
  UserDelete: { need: WITHIN, audit: userOf },
  UserChangePassword: { need: WITHIN, audit: userOf },
  UserGrantRole: {
    need: WITHIN,
    audit: ({ user, role }) => fieldsText({ user_name: user, role }),
  },
  UserRevokeRole: {
    need: WITHIN,
    audit: ({ name, role }) => fieldsText({ user_name: name, role }),
  },
  RoleAdd: { need: WITHIN, audit: ({ name }) => fieldsText({ role: name }) },
  RoleGet: { need: WITHIN },
  RoleList: { need: WITHIN },
  RoleDelete: { need: WITHIN, audit: roleOf },
  RoleGrantPermission: {
    need: WITHIN,
    audit: ({ name, perm }, about) => about.permission(name, perm),
  },
  RoleRevokePermission: {
    need: WITHIN,
    audit: ({ role, ...range }, about) => about.permission(role, range),
  },

  Lock: { need: WITHIN },
  Unlock: { need: WITHIN },
  Campaign: { need: WITHIN },
  Proclaim: { need: WITHIN },
  Leader: { need: WITHIN },
  Observe: { need: WITHIN },
  Resign: { need: WITHIN },
};

/** Names that --audit-log-methods accepts. The lines of restores are written even if they are not selected. */
export const AUDITED_METHODS: readonly string[] = [
  ...(Object.keys(METHOD_RULES) as MethodName[]).filter((name) => "audit" in METHOD_RULES[name]),
  ...["RestoreBegin", "RestoreCommit", "RestoreAbandon", "Restore"],
];
