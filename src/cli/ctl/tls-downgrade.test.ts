// Credentials that are sent with TLS do not reach the URLs without TLS that members advertise.
import { expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { createServer } from "node:tls";
import { makeAuthority } from "../../../test/support/certificates.ts";
import {
  EtcdError,
  errAuthNotEnabled,
  errNotSupportedForLearner,
  errUnhealthy,
  errUserEmpty,
  GrpcCode,
} from "../../api/index.ts";
import { Client } from "../../client/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { silentLogger } from "../../io/index.ts";
import { runCommand } from "../args/index.ts";
import { proxyProgram } from "../proxy/index.ts";
import { startLocalMember } from "../testing/local-member.ts";
import { runLine, skipPauses } from "../testing/run-line.ts";
import { startScriptedMember } from "../testing/scripted-member.ts";
import * as pages from "./doctor/json-pages.ts";
import { memberPage } from "./member-page.ts";
import { runControl } from "./run-control.ts";
import { downgradeTest } from "./tls-downgrade.ts";

const { cert, key } = await (await makeAuthority()).issue("member");
const Authenticate = { token: "token" };
const USER = "--user=root:secret";

test.each([
  [["https://a:1"], undefined, "http://b:1", true],
  [["a:1"], {}, "http://b:1", true],
  [["http://c:1", "https://a:1"], undefined, "http://b:1", true],
  [["https://a:1"], undefined, "http://a:1", true],
  [["https://a:1"], undefined, "https://b:1", false],
  [["https://a:1"], undefined, "unix://b:1", false],
  [["https://a:1", "b:1"], undefined, "http://b:1", false],
  [["http://a:1"], {}, "http://b:1", false],
])("after %j with the TLS options %j, %s is a downgrade: %j", (given, tls, url, expected) => {
  expect(downgradeTest(given, tls)(url)).toBe(expected);
});

/** Starts a member behind TLS. `membersOf` receives its URL, and returns the members that it lists. */
async function startSecureMember(membersOf, script = {}) {
  const MemberList = () => ({ members: membersOf(url) });
  const member = await startScriptedMember({ Authenticate, MemberList, Status: {}, ...script });
  const server = createServer({ cert, key, ALPNProtocols: ["h2"] }, (socket) => {
    const inner = connect(Number(member.endpoint.split(":")[1]), "127.0.0.1");
    for (const each of [socket, inner]) each.on("error", () => {});
    socket.pipe(inner).pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${server.address().port}`;
  return {
    url,
    calls: member.calls,
    run: (line) => ctl(`${line} --endpoints=${url} --insecure-skip-tls-verify`),
    [Symbol.dispose]() {
      member[Symbol.dispose]();
      server.close();
    },
  };
}

const ctl = (line) => runLine((args, io) => runControl(args, {}, io), line);

/** `secrets` receives every password and token that arrives. */
async function startPlainMember(requiresUser = true) {
  const secrets = [];
  const member = await startScriptedMember({
    Authenticate({ password }) {
      secrets.push(password);
      return Authenticate;
    },
    MemberList: () => ({ members: [{ clientURLs: [`http://${member.endpoint}`] }] }),
    Status(_, { headers: { token } }) {
      if (token !== undefined) secrets.push(token);
      return token === undefined && requiresUser ? errUserEmpty : {};
    },
  });
  return { ...member, url: `http://${member.endpoint}`, secrets };
}

test.each([USER, "--auth-jwt-token=secret"])("%s goes only to a named http URL", async (flag) => {
  using plain = await startPlainMember();
  using secure = await startSecureMember(() => [{ ID: 2n, clientURLs: [plain.url] }]);
  const line = `endpoint status --cluster ${flag}`;
  const { code, stderr } = await secure.run(line);
  expect([code, plain.secrets]).toEqual([1, []]);
  expect(stderr).toContain(`no credentials were sent to ${plain.url}, because it has no TLS`);
  expect((await secure.run(`${line} --endpoints=${plain.url}`)).code).toBe(0);
  expect(plain.secrets).toContain("secret");
});

test("etcd's rejection of an anonymous maintenance call is explained too", async () => {
  using plain = await startScriptedMember({
    Defragment: new EtcdError(GrpcCode.Unknown, "auth: user name is empty"),
  });
  const url = `http://${plain.endpoint}`;
  using secure = await startSecureMember(() => [{ ID: 2n, clientURLs: [url] }]);
  const { stderr } = await secure.run(`defrag --cluster ${USER}`);
  expect(stderr).toContain(`no credentials were sent to ${url}`);
});

test("doctor says why it cannot use the voter that a learner names", async () => {
  using voter = await startScriptedMember({ MemberList: errUserEmpty });
  const endpoint = `http://${voter.endpoint}`;
  using learner = await startSecureMember(null, { MemberList: errNotSupportedForLearner });
  using _ = spyOn(pages, "jsonPage").mockImplementation(async (_session, _url, path) =>
    path === "/cluster" ? { members: [{ endpoint, isReachable: true }] } : undefined,
  );
  const { stdout } = await learner.run("doctor --auth-jwt-token=secret");
  expect(stdout).toContain(`no credentials were sent to ${endpoint}`);
});

test("a member with both kinds of URL is reached with TLS", async () => {
  using plain = await startPlainMember();
  using secure = await startSecureMember((url) => [{ ID: 1n, clientURLs: [plain.url, url] }]);
  const { code, stdout } = await secure.run(`endpoint status --cluster ${USER}`);
  expect([code, stdout]).toEqual([0, expect.stringContaining(secure.url)]);
  await secure.run(`doctor ${USER}`);
  expect(plain.calls).toEqual([]);
});

test("a member that has not started has no URL to reach or to warn about", async () => {
  using secure = await startSecureMember((url) => [{ ID: 1n, clientURLs: [url] }, { ID: 2n }]);
  const { code, stderr } = await secure.run(`endpoint status --cluster ${USER}`);
  expect([code, stderr]).toEqual([0, ""]);
});

test("without credentials, a rejection is passed on unchanged", async () => {
  using plain = await startPlainMember();
  using secure = await startSecureMember(() => [{ clientURLs: [plain.url] }]);
  expect((await secure.run("endpoint status --cluster")).stderr).toContain(
    `${plain.url} (${errUserEmpty.message})`,
  );
});

test("without authentication, every URL is reached, and none gets the password", async () => {
  using plain = await startPlainMember(false);
  using secure = await startSecureMember((url) => [{ ID: 1n, clientURLs: [plain.url, url] }], {
    Authenticate: errAuthNotEnabled,
  });
  const { code } = await secure.run(`endpoint status --cluster ${USER}`);
  expect([code, plain.calls, plain.secrets]).toEqual([0, ["Status"], []]);
});

test("a member that lacks the credentials is not replaced as if it were down", async () => {
  using _ = skipPauses();
  using plain = await startPlainMember();
  const old = { ID: 1n, name: "m1", peerURLs: ["http://old:2380"], clientURLs: [plain.url] };
  using secure = await startSecureMember(() => [old], { MemberAdd: errUnhealthy });
  await secure.run(`member replace 1 --peer-urls=http://new:2380 --wait=2s ${USER}`);
  expect([plain.calls[0], plain.secrets]).toEqual(["Status", []]);
  expect(secure.calls).not.toContain("MemberRemove");
});

test("health, doctor and top handle a real member that requires the credentials", async () => {
  await using plain = await startLocalMember("--bcrypt-cost=4");
  for (const line of ["user add root:secret", "user grant-role root root", "auth enable"]) {
    expect((await ctl(`${line} --endpoints=${plain.endpoint}`)).code).toBe(0);
  }
  const url = `http://${plain.endpoint}`;
  using secure = await startSecureMember(() => [{ ID: 2n, name: "m2", clientURLs: [url] }]);
  expect((await secure.run(`endpoint health --cluster ${USER}`)).code).toBe(0);
  expect((await secure.run(`doctor ${USER}`)).stdout).toContain("m2 was not checked directly");
  const { stderr } = await secure.run(`top --once --cluster ${USER}`);
  expect(stderr).toContain(`no credentials were sent to ${url}`);
});

test("an HTTP page without TLS gets no token", async () => {
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ headers }) => new Response(`${headers.get("authorization")}`),
  });
  const options = { withholdsCredentials: downgradeTest(["https://a:1"]) };
  const page = await memberPage({ client: { token: "secret", options } }, server.url.origin, "/");
  expect(page.text).toBe("null");
});

test("the proxy does not switch from TLS to an advertised http URL, or to a learner", async () => {
  using secure = await startSecureMember((url) => [
    { clientURLs: ["http://127.0.0.1:1", url] },
    { clientURLs: [`${url}/`], isLearner: true },
  ]);
  const synced = Promise.withResolvers();
  using _ = spyOn(Client.prototype, "setEndpoints").mockImplementation(synced.resolve);
  const onInterrupt = (stop) => {
    synced.promise.then(stop);
    return () => {};
  };
  const context = { clock: new BunClock(), log: silentLogger, environment: {}, onInterrupt };
  await runLine(
    (args, io) => runCommand(proxyProgram, args, { ...context, io }, io),
    `grpc-proxy start --listen-addr=127.0.0.1:0 --endpoints=${secure.url} ` +
      "--insecure-skip-tls-verify --endpoints-auto-sync-interval=1ms",
  );
  expect(await synced.promise).toEqual([secure.url]);
});
