import { describe, expect, test } from "bun:test";
import {
  type CallContext,
  errAuthFailed,
  errAuthNotEnabled,
  errContextCanceled,
  errInvalidAuthMgmt,
  errInvalidAuthToken,
  errNoPasswordUser,
  errPermissionDenied,
  errRootUserNotExist,
  errUserEmpty,
  type UnaryCall,
} from "../../api/index.ts";
import { AuthWorld, secured } from "../testing/auth-world.ts";
import { TEST_AUTH } from "../testing/stand-ins.ts";

const NO_PASSWORD = { no_password: true };

describe("while authentication is off", () => {
  test("a client that logs in hears that it is off, and its calls are served", () => {
    const world = new AuthWorld().start() as AuthWorld;
    const { auth } = world.member.services;
    const login = world.call((call) => auth.authenticate({ name: "x", password: "y" }, call));
    expect(login.error).toBe(errAuthNotEnabled);
    const status = world.call((call) => auth.authStatus({}, call));
    expect(status.response).toMatchObject({ enabled: false, authRevision: 1 });
    expect(world.get("k")).toBeNull();
  });

  test("it cannot be switched on without a root user", () => {
    const world = new AuthWorld().start() as AuthWorld;
    const enabled = world.call((call) => world.member.services.auth.authEnable({}, call));
    expect(enabled.error).toBe(errRootUserNotExist);
  });
});

describe("while authentication is on", () => {
  test("writes need a user, a valid token and a permission for the key", () => {
    const world = secured();
    const token = world.login("ann", "word");
    const outcomes = [
      world.put("a/1", "v", null),
      world.put("a/1", "v", "nobody's"),
      world.put("b", "v", token),
      world.put("a/1", "v", token),
    ];
    world.run();
    expect(outcomes.map(({ error }) => error)).toEqual([
      errUserEmpty,
      errInvalidAuthToken,
      errPermissionDenied,
      null,
    ]);
  });

  test("a wrong password, an unknown user and a user without a password get no token", () => {
    const world = secured();
    const { auth } = world.member.services;
    const root = { token: world.login("root", "secret") };
    const user = { name: "cert", password: "", options: NO_PASSWORD, hashedPassword: "" };
    expect(world.call((call) => auth.userAdd(user, call), root).error).toBeNull();
    const errors = ["ann", "nobody", "cert"].map(
      (name) => world.call((call) => auth.authenticate({ name, password: "bad" }, call)).error,
    );
    expect(errors).toEqual([errAuthFailed, errAuthFailed, errNoPasswordUser]);
  });

  test("calls whose client has left are answered, because the audit log remembers them until then", () => {
    const world = secured();
    const { auth } = world.member.services;
    const user = { name: "bob", password: "p", options: undefined, hashedPassword: "" };
    const context = { token: world.login("root", "secret") };
    const abort = (make: (call: UnaryCall<object>) => void) => {
      return world.call((call) => make(Object.assign(call, { aborted: true })), context).error;
    };
    expect([
      abort((call) => auth.authenticate({ name: "ann", password: "word" }, call)),
      abort((call) => auth.authenticate({ name: "ann", password: "bad" }, call)),
      abort((call) => auth.userAdd(user, call)),
    ]).toEqual([errContextCanceled, errContextCanceled, errContextCanceled]);
    expect(world.member.state.auth.user("bob")).toBeUndefined();
  });

  test("a token counts no longer once the password changed", () => {
    const world = secured();
    const { auth } = world.member.services;
    const token = world.login("ann", "word");
    const root = { token: world.login("root", "secret") };
    const change = { name: "ann", password: "new", hashedPassword: "" };
    expect(world.call((call) => auth.userChangePassword(change, call), root).error).toBeNull();
    const put = world.put("a/1", "v", token);
    world.run();
    expect(put.error).toBe(errInvalidAuthToken);
    expect(world.login("ann", "new")).not.toBe(token);
  });

  test("nobody logs in once the password was changed to an empty one, as in etcd", () => {
    const world = secured();
    const { auth } = world.member.services;
    const root = { token: world.login("root", "secret") };
    const request = { name: "ann", password: "", hashedPassword: "" };
    expect(world.call((call) => auth.userChangePassword(request, call), root).error).toBeNull();
    for (const password of ["", "word"]) {
      const login = world.call((call) => auth.authenticate({ name: "ann", password }, call));
      expect(login.error).toBe(errAuthFailed);
    }
  });

  test("nobody logs in as a user who was added with an empty password", () => {
    const world = secured();
    world.addUser("bob", "", "writer", world.login("root", "secret"));
    const login = world.call((call) =>
      world.auth.authenticate({ name: "bob", password: "" }, call),
    );
    expect(login.error).toBe(errAuthFailed);
  });

  test.each([false, true])("root's password may be empty only with certificates (%p)", (trusts) => {
    const world = new AuthWorld({ auth: { ...TEST_AUTH, trustsCertificateNames: trusts } }).start();
    const { error } = world.call((call) =>
      world.auth.userAdd({ name: "root", password: "" }, call),
    );
    expect(error?.message).toEqual(trusts ? undefined : expect.stringContaining("root is empty"));
    expect(world.member.state.auth.user("root")?.passwordHash.length).toBe(trusts ? 0 : undefined);
  });

  test.each([false, true])("root loses its password only with certificates (%p)", (trusts) => {
    const world = new AuthWorld({ auth: { ...TEST_AUTH, trustsCertificateNames: trusts } }).start();
    world.call((call) => world.auth.userAdd({ name: "root", password: "secret" }, call));
    const { error } = world.call((call) =>
      world.auth.userChangePassword({ name: "root", password: "" }, call),
    );
    expect(error?.message).toEqual(trusts ? undefined : expect.stringContaining("root is empty"));
    expect(world.member.state.auth.user("root").passwordHash.length === 0).toBe(trusts);
  });

  test("only root changes users, and root cannot be taken away", () => {
    const world = secured();
    const { auth } = world.member.services;
    const ann = { token: world.login("ann", "word") };
    const root = { token: world.login("root", "secret") };
    const remove = (name: string, context: Partial<CallContext>) =>
      world.call((call) => auth.userDelete({ name }, call), context).error;
    expect([remove("root", ann), remove("root", root)]).toEqual([
      errPermissionDenied,
      errInvalidAuthMgmt,
    ]);
  });

  test("users, roles and the switch are there after a restart, tokens are not", () => {
    const world = secured();
    const token = world.login("ann", "word");
    world.stop();
    world.start();
    const put = world.put("a/1", "v", token);
    world.run();
    expect(put.error).toBe(errInvalidAuthToken);
    expect(world.login("ann", "word")).not.toBe("");
  });
});
