import { expect, test } from "bun:test";
import {
  errAuthFailed,
  errAuthNotEnabled,
  errAuthOldRevision,
  errInvalidAuthToken,
  errNoPasswordUser,
  errPermissionDenied,
  errRequestTooManyRequests,
  errUserEmpty,
  errUsersKeepChanging,
  errVerifyOnlyKey,
} from "../../api/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { Background } from "../../io/index.ts";
import { Users } from "./users.ts";

const basic = (credentials) => `Basic ${btoa(credentials)}`;

/** All users of this member have the same password, and a token is the name of its user. */
function open() {
  const member = { password: "a:b", error: null, outdatedTokens: 0, logins: 0 };
  function authenticate({ name, password }, call) {
    member.logins++;
    const error = member.error ?? (password === member.password ? null : errAuthFailed);
    if (error === null) call.succeed({ token: name });
    else call.fail(error);
  }
  function refuseAnonymous({ token, login }) {
    if (token !== null && member.outdatedTokens-- <= 0) {
      login.user = { name: token, passwordHash: member.password };
    }
    // Without a user, the connection's certificate is enough.
    return !login.user || login.user.passwordHash === member.password ? null : errAuthFailed;
  }
  const clock = new BunClock();
  const users = new Users({
    services: { auth: { authenticate } },
    policy: { refuseAnonymous },
    clock,
    background: new Background(clock),
  });
  /** Returns the context of the request's calls, or its error. */
  function serve(authorization, signal, others) {
    const request = {
      url: "http://a/",
      headers: new Headers({ ...(authorization && { authorization }), ...others }),
      signal,
    };
    return users
      .serve(request, { peerName: "certificate" }, (context) => context)
      .catch((error) => error);
  }
  return { member, serve };
}

test.each([
  [undefined, null, null],
  ["token", "token", null],
  ["Bearer token", "token", null],
  ["bearer token", "bearer token", null],
  ["x Basic YQ==", "x Basic YQ==", null],
  ["Basic YQ== x", "Basic YQ== x", null],
  [`bAsIc  ${btoa("ann:a:b")}`, null, { name: "ann" }],
])("the header %p gives the token %p and the user %j", async (header, token, user) => {
  expect(await open().serve(header)).toMatchObject({
    token,
    login: { user },
    peerName: "certificate",
    viaGateway: false,
    requireLeader: false,
    clientApiVersion: "unknown",
  });
});

test("a password is checked once, until it changes", async () => {
  const { member, serve } = open();
  for (const name of ["ann", "bob", "ann"]) {
    expect((await serve(basic(`${name}:a:b`))).login.user.name).toBe(name);
  }
  expect((await serve(basic("no colon"))).status).toBe(401);
  expect(member.logins).toBe(2);
  expect((await serve(basic("ann:wrong"))).status).toBe(401);
  member.password = "new";
  expect((await serve(basic("ann:a:b"))).status).toBe(401);
});

test("the last 1,000 passwords are remembered", async () => {
  const { member, serve } = open();
  for (const name of [...new Array(1001).keys(), 1, 0]) await serve(basic(`${name}:a:b`));
  expect(member.logins).toBe(1002);
});

test("a login is tried ten times while users keep changing, and not at all for a client that has left", async () => {
  const { member, serve } = open();
  await serve(basic("ann:a:b"), AbortSignal.abort());
  expect(member.logins).toBe(0);
  member.outdatedTokens = 19;
  expect(await serve(basic("ann:a:b"))).toBe(errUsersKeepChanging);
  expect(member.logins).toBe(10);
  expect((await serve(basic("ann:a:b"))).login.user.name).toBe("ann");
});

test("only errors of authentication ask the client for credentials", async () => {
  const { member, serve } = open();
  const failWith = (error) => {
    member.error = error;
    return serve(basic("ann:a:b"));
  };
  const headers = { "WWW-Authenticate": 'Basic realm="cairn", charset="UTF-8"' };
  for (const error of [
    errInvalidAuthToken,
    errAuthOldRevision,
    errNoPasswordUser,
    errVerifyOnlyKey,
  ]) {
    expect(await failWith(error)).toMatchObject({ status: 401, headers });
  }
  expect((await failWith(errInvalidAuthToken)).message).toBe("invalid auth token");
  expect((await failWith(errUserEmpty)).message).toBe("a user name and password are required");
  expect(await failWith(errPermissionDenied)).toBe(errPermissionDenied);
  expect(await failWith(errRequestTooManyRequests)).toMatchObject({
    status: 429,
    message: "too many requests to log in; retry later",
    headers: { "Retry-After": "10" },
  });
  expect((await failWith(errAuthNotEnabled)).login).toEqual({ user: null });
  expect((await failWith(errAuthFailed)).status).toBe(401);
});

test("a browser's password does not give way to the certificate of a proxy", async () => {
  const { member, serve } = open();
  const context = await serve(basic("ann:a:b"), undefined, { "sec-fetch-site": "same-origin" });
  // Only a call without a token acts as the certificate's user.
  expect(context).toMatchObject({ token: expect.any(String), login: { user: null } });
  expect(context.token).not.toContain(btoa("ann:a:b"));
  expect(member.logins).toBe(0);
});

test("a proxy logs a browser in with a password in Grpc-Metadata-Token", async () => {
  const headers = { "sec-fetch-site": "same-origin", "grpc-metadata-token": basic("ann:a:b") };
  const { login } = await open().serve(undefined, undefined, headers);
  expect(login.user.name).toBe("ann");
});
