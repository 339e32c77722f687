// The Auth service without a member, so that a test can intervene wherever a call waits.
import { expect, test } from "bun:test";
import {
  errAuthFailed,
  errAuthNotEnabled,
  errAuthOldRevision,
  errContextCanceled,
  errInvalidAuthToken,
  errNoPasswordUser,
  errPasswordTooLong,
  errPermissionDenied,
  errRoleNotFound,
  errTimeout,
  errUserEmpty,
  errUserNotFound,
  errVerifyOnlyKey,
} from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { ROOT_PERMISSION } from "../../state/auth/index.ts";
import { openTestAuth, permissionOf } from "../../state/auth/testing/test-auth.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { Access } from "../access/access.ts";
import { authRowShare } from "../memory/memory-shares.ts";
import { overLimit } from "../testing/over-limit.ts";
import { MemberAuth } from "./member-auth.ts";

const ANN = { name: "ann", password: "ann" };
const ROOT = { peerName: "root" };
const header = { revision: 5 };
const MEMORY_BYTES = 1 << 20;

/** `mode` is "simple" or "signed" for the kind of tokens, or "corrupt" for a member that cannot use its log. */
function open(mode = "simple") {
  const { auth } = openTestAuth();
  const steps = [];
  const assigned = [];
  /** Functions that run once during a step. What they return replaces the step's result. */
  const during = {};
  let call;
  function step(name, result) {
    steps.push(name);
    const replaced = during[name]?.(call);
    delete during[name];
    return replaced ?? result;
  }
  const tokens = {
    create: ({ userName }, done) => done(step("create", `for-${userName}`)),
    identityOf: () => null,
    shared: mode === "signed" ? null : { assign: (...pair) => assigned.push(pair) },
  };
  const passwords = {
    hash: (password, done) => done(step("hash", `hash of ${password}`)),
    check(_name, user, password, _address, _call, done) {
      const isRight = step(
        "check",
        !!user && utf8Text(user.passwordHash) === `hash of ${password}`,
      );
      if (isRight !== "busy") done(isRight === "dropped" ? null : isRight);
      return isRight !== "busy";
    },
  };
  const proposer = {
    propose: (kind, _encode, request, call, waiter = call) => waiter.succeed({ kind, request }),
    proposeAs({ authRevision }, _kind, _encode, { name, simple_token }, waiter) {
      const error = step("propose", null);
      if (error !== null || authRevision < auth.revision())
        return waiter.fail(error ?? errAuthOldRevision);
      assigned.push([name, `${simple_token}.9`]);
      waiter.succeed({ header, token: `${simple_token}.9` });
    },
  };
  const service = new MemberAuth({
    auth,
    tokens,
    passwords,
    proposer,
    access: new Access({ auth, tokens, trustsCertificateNames: true }),
    reads: { wait: (done) => done(step("read", null)) },
    memory: { limitBytes: MEMORY_BYTES },
    corruption: { servesReads: mode === "corrupt" },
    headers: { header: (revision) => ({ revision }) },
    store: { revision: () => header.revision },
  });
  /** Returns the response or the error of a call. */
  function send(method, request, credentials) {
    const outcomes = [];
    const end = (outcome) => outcomes.push(outcome);
    call = { context: { token: null, peerName: "", ...credentials }, succeed: end, fail: end };
    service[method](request, call);
    expect(outcomes).toHaveLength(1);
    return outcomes[0];
  }
  return { auth, steps, assigned, during, send };
}

function abort(call) {
  call.aborted = true;
}

test.each([
  ["simple", "for-ann.9"],
  ["corrupt", "for-ann.0"],
  ["signed", "for-ann"],
])("%s: only the right password gets a token", (mode, token) => {
  const { auth, assigned, send } = open(mode);
  auth.addUser("bob", utf8("hash of ann"), true);
  const errors = ["root", "unknown", "bob"].map((name) => send("authenticate", { ...ANN, name }));
  expect(errors).toEqual([errAuthFailed, errAuthFailed, errNoPasswordUser]);
  for (let i = 0; i < 3; i++) {
    expect(send("authenticate", ANN)).toEqual({ header, token });
    expect(assigned.splice(0)).toEqual(mode === "signed" ? [] : [["ann", token]]);
  }
  auth.disable();
  expect(send("authenticate", ANN)).toBe(errAuthNotEnabled);
});

test.each([
  ["signed", "read", errAuthFailed],
  ["signed", "check", errAuthFailed],
  ["simple", "propose", errAuthFailed],
  ["corrupt", "create", errAuthOldRevision],
])("%s: a password that changes during the step %p gets no token", (mode, step, error) => {
  const { auth, assigned, during, send } = open(mode);
  during[step] = () => auth.changePassword("ann", utf8("new"));
  expect([send("authenticate", ANN), assigned]).toEqual([error, []]);
});

test.each([
  ["authenticate", "read", () => errTimeout, errTimeout],
  ["authenticate", "check", () => "busy", overLimit("passwords")],
  ["authenticate", "check", () => "dropped", errContextCanceled],
  ["authenticate", "create", () => errVerifyOnlyKey, errVerifyOnlyKey],
  ["authenticate", "propose", () => errTimeout, errTimeout],
  ...["read", "check", "create"].map((step) => ["authenticate", step, abort, errContextCanceled]),
  ["userAdd", "read", () => errTimeout, errTimeout],
  ...["read", "hash"].map((step) => ["userAdd", step, abort, errContextCanceled]),
])("%s does no more work after a failure in the step %p (%#)", (method, step, fault, error) => {
  const { steps, during, send } = open();
  during[step] = fault;
  expect([send(method, ANN, ROOT), steps.at(-1)]).toEqual([error, step]);
});

test.each([8192, 8193])(
  "passwords and unknown names are checked up to 8,192 characters (%d)",
  (length) => {
    const { auth, steps, send } = open();
    const text = "x".repeat(length);
    for (const field of ["name", "password"]) {
      expect(send("authenticate", { ...ANN, [field]: text })).toBe(errAuthFailed);
      expect(steps.at(-1)).toBe(length === 8192 ? "check" : "read");
    }
    auth.addUser(text, utf8("hash of ann"), false);
    expect(send("authenticate", { ...ANN, name: text })).toHaveProperty("token");
  },
);

test("the log gets only the hash of a password, which may have 72 bytes", () => {
  const { send } = open();
  const [name, password] = ["bob", "é".repeat(36)];
  const hashedPassword = utf8(`hash of ${password}`).toBase64();
  for (const method of ["userAdd", "userChangePassword"]) {
    expect(send(method, { name, password }, ROOT).request).toEqual({ name, hashedPassword });
    expect(send(method, { name, password: `${password}x` }, ROOT)).toBe(errPasswordTooLong);
    expect(send(method, ANN, { peerName: "ann" })).toBe(errPermissionDenied);
  }
  const options = { no_password: true };
  expect(send("userAdd", { name, password, options }, ROOT).request).toEqual({ name, options });
  expect(send("userChangePassword", { name, password: "" }, ROOT).request.hashedPassword).toBe("");
});

test.each([
  ["userGet", { name: "ann" }, true, { header, roles: ["reader"] }],
  ["userGet", { name: "root" }, false, { header, roles: ["root"] }],
  ["userGet", { name: "missing" }, false, errUserNotFound],
  ["roleGet", { role: "reader" }, true, { header, perm: [permissionOf("a", "c")] }],
  ["roleGet", { role: "root" }, false, { header, perm: [ROOT_PERMISSION] }],
  ["roleGet", { role: "missing" }, false, errRoleNotFound],
  ["userList", {}, false, { header, users: ["ann", "root"] }],
  ["roleList", {}, false, { header, roles: ["reader", "root"] }],
])("%s %j is open to root, and to ann: %p", (method, request, isOwn, expected) => {
  const { auth, send } = open();
  auth.addRole("root");
  const callers = [ROOT, { peerName: "ann" }, { peerName: "unknown" }, {}, { token: "x" }];
  expect(callers.map((caller) => send(method, request, caller))).toEqual([
    expected,
    isOwn ? expected : errPermissionDenied,
    errUserNotFound,
    errUserEmpty,
    errInvalidAuthToken,
  ]);
});

test.each([
  ["authEnable", CommandKind.authEnable],
  ["authDisable", CommandKind.authDisable],
  ["userDelete", CommandKind.authUserDelete],
  ["userGrantRole", CommandKind.authUserGrantRole],
  ["userRevokeRole", CommandKind.authUserRevokeRole],
  ["roleAdd", CommandKind.authRoleAdd],
  ["roleDelete", CommandKind.authRoleDelete],
  ["roleGrantPermission", CommandKind.authRoleGrantPermission],
  ["roleRevokePermission", CommandKind.authRoleRevokePermission],
])("%s is left to the log, even for unknown names", (method, kind) => {
  const request = { name: "x", user: "y", role: "z" };
  expect(open().send(method, request, ROOT)).toEqual({ kind, request });
});

test("a grant may not grow a user or a role beyond its share of memory", () => {
  const { auth, send } = open();
  const bytesMax = authRowShare(MEMORY_BYTES);
  const grantRole = (user, role) => send("userGrantRole", { user, role }).message;
  const grantKey = (name, key) =>
    send("roleGrantPermission", { name, perm: permissionOf(key) }).message;
  const key = "0".repeat(bytesMax);
  expect(grantRole("new", key)).toBeUndefined();
  expect(grantRole("ann", key)).toContain("the user would be larger");
  expect(grantKey("new", key)).toContain("the role would be larger");
  auth.grantPermission("reader", permissionOf(key));
  expect(grantKey("reader", key)).toBeUndefined();
  expect(grantKey("reader", "k")).toContain("the role would be larger");
});

test("the status has the switch and the auth revision", () => {
  const { auth, send } = open();
  expect(send("authStatus", {})).toEqual({ header, enabled: true, authRevision: auth.revision() });
});
