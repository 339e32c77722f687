import { describe, expect, test } from "bun:test";
import {
  errAuthFailed,
  errAuthOldRevision,
  errInvalidAuthToken,
  errPermissionDenied,
  errTimeout,
  errUserEmpty,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { MEMBER_ITSELF, NOBODY } from "../../state/auth/index.ts";
import { openTestAuth, read, write } from "../../state/auth/testing/test-auth.ts";
import { Access } from "./access.ts";
import { openTokens } from "./open-tokens.ts";
import { SimpleTokens } from "./simple-tokens.ts";

test.each([
  [null, 1],
  [errTimeout, 0],
])("a token from the future waits only until the member has caught up (%#)", (error, count) => {
  const clock = new SimClock();
  const tokens = new SimpleTokens({ clock, ttlMs: 300_000, appliedIndex: () => 10 });
  const reads = [];
  const access = new Access({ tokens, catchUp: (done) => reads.push(done) });
  let decided = 0;
  access.whenDecided({ token: "letters.200" }, () => decided++);
  expect(decided).toBe(0);
  reads[0](error);
  expect(decided).toBe(count);
  clock.advance(8000);
  expect(decided).toBe(1);
});

const TTL_MS = 5000;
const READ = [read("a")];
const SIGNER = { method: "TEST", sign: (data, done) => done(data), verify: Bun.deepEquals };

const contextOf = (fields) => ({ token: null, peerName: "", viaGateway: false, ...fields });

function open(kind, trustsCertificateNames = true) {
  const clock = new SimClock();
  const { auth, identityOf } = openTestAuth((name) => tokens.shared?.revoke(name));
  const tokens = openTokens(
    { kind, ttlMs: TTL_MS, signer: SIGNER },
    { clock, random: new SeededRandom(1), appliedIndex: () => 10 },
    (name) => auth.user(name)?.passwordHash,
  );
  function logIn(name, fields) {
    const context = contextOf(fields);
    tokens.create(identityOf(name), (token) => {
      tokens.shared?.assign(name, token);
      context.token = token;
    });
    return context;
  }
  const access = new Access({ auth, tokens, trustsCertificateNames });
  return { clock, auth, access, identityOf, logIn };
}

describe.each(["simple", "signed"])("with %s tokens", (kind) => {
  test.each([false, true])("a token comes before a certificate (names trusted: %p)", (trusts) => {
    const { access, identityOf, logIn } = open(kind, trusts);
    for (const [context, expected] of [
      [contextOf(), NOBODY],
      [contextOf({ peerName: "root" }), trusts ? identityOf("root") : NOBODY],
      [contextOf({ peerName: "unknown" }), trusts ? identityOf("unknown") : NOBODY],
      [contextOf({ peerName: "root", viaGateway: true }), NOBODY],
      [contextOf({ peerName: "root", token: "invalid" }), errInvalidAuthToken],
      [logIn("ann", { peerName: "root" }), identityOf("ann")],
      [contextOf({ isCleanup: true }), MEMBER_ITSELF],
    ]) {
      expect(access.identify(context)).toEqual(expected);
      expect(access.userName(context)).toBe(expected.userName ?? "");
      context.login = { user: null };
      for (let call = 0; call < 2; call++) expect(access.identify(context)).toEqual(expected);
    }
  });

  test("every check decides for every kind of caller, and none while authentication is off", () => {
    const { auth, access, logIn } = open(kind);
    const [oldAnn, oldRoot] = [logIn("ann"), logIn("root")];
    auth.addRole("unrelated");
    const decide = (context) => [
      access.refuse(context, READ),
      access.refuseAdmin(context),
      access.refuseToken(context, false),
      access.refuseToken(context, true),
      access.refuseLeases(context, [write("a")]),
      access.standing(context, READ)(),
    ];
    const [empty, denied, invalid] = [errUserEmpty, errPermissionDenied, errInvalidAuthToken];
    const old = kind === "signed" ? errAuthOldRevision : null;
    const rows = [
      [contextOf(), empty, empty, null, null, empty, empty],
      [contextOf({ token: "x" }), invalid, invalid, invalid, invalid, invalid, invalid],
      [logIn("ann"), null, denied, null, null, denied, null],
      [logIn("root"), null, null, null, null, null, null],
      [oldAnn, old, denied, null, old, old ?? denied, null],
      [oldRoot, old, null, null, old, null, null],
    ];
    for (const [context, ...expected] of rows) {
      expect(access.refuse(context, "nothing")).toBeNull();
      expect(decide(context)).toEqual(expected);
      context.login = { user: null };
      expect(decide(context)).toEqual(expected);
    }
    expect(access.authState()).toBe(auth.revision());
    auth.disable();
    for (const [context] of rows) expect(decide(context).filter(Boolean)).toEqual([]);
    expect(access.authState()).toBe(-1);
  });

  test.each([
    ["changes its password", (auth) => auth.changePassword("ann", utf8("new"))],
    ["is deleted", (auth) => auth.deleteUser("ann")],
  ])("a login outlives its token, but ends when its user %s", (_, change) => {
    const { clock, auth, access, logIn } = open(kind);
    auth.grantRole("ann", "root");
    const context = logIn("ann", { login: { user: null } });
    const stream = access.standing(context, READ);
    const decide = () => [access.refuse(context, READ), access.refuseAdmin(context), stream()];
    clock.advance(2 * TTL_MS);
    auth.addRole("unrelated");
    expect(decide()).toEqual([null, null, null]);
    const unused = logIn("ann");
    change(auth);
    expect(decide()).toEqual([errAuthFailed, errAuthFailed, errAuthFailed]);
    expect(access.refuseAdmin(unused)).toBe(errInvalidAuthToken);
    auth.disable();
    expect(decide()).toEqual([null, null, null]);
  });

  test("only a simple token with a future index is undecided", () => {
    const { access } = open(kind);
    const decided = [null, "a.10", "a.11"].map((token) => access.isDecided({ token }));
    expect(decided).toEqual([true, true, kind === "signed"]);
  });
});

test("without a token provider, nobody can log in", () => {
  const { access, logIn } = open("none");
  expect(logIn("ann").token).toBe(errAuthFailed);
  expect(access.identify(contextOf({ token: "a.1" }))).toBe(errInvalidAuthToken);
});

test("a login by certificate depends on the permissions, but not on the password", () => {
  const { auth, access } = open("simple");
  const context = contextOf({ peerName: "ann", login: { user: null } });
  const readable = access.readableWithin(context, utf8("b"), utf8("z"));
  expect(readable).toEqual([{ start: utf8("b"), end: utf8("c") }]);
  const errors = [];
  const stop = access.whenDenied(context, READ, (error) => errors.push(error));
  auth.changePassword("ann", utf8("new"));
  auth.revokeRole("ann", "reader");
  stop();
  auth.deleteUser("ann");
  expect(errors).toEqual([errPermissionDenied]);
});

test("a stream from before authentication was enabled is checked by its credentials", () => {
  const { auth, access } = open("simple");
  auth.disable();
  const streams = ["ann", ""].map((peerName) => access.standing(contextOf({ peerName }), READ));
  auth.enable();
  expect(streams.map((check) => check())).toEqual([null, errUserEmpty]);
});

test.each([
  [{ isVerified: true }, true, true],
  [{ isVerified: true }, false, false],
  [{ isVerified: false }, true, false],
  [{ isVerified: true, peerName: "ann" }, true, false],
  [{ isVerified: true, token: "" }, true, false],
  [{ isVerified: true, viaGateway: true }, true, false],
])("the caller %j (names trusted: %p) is nameless: %p", (fields, trusts, expected) => {
  expect(open("simple", trusts).access.isNameless(contextOf(fields))).toBe(expected);
});
