// Crosses every operation of the HTTP API with each way to authenticate, and with each change of users.

import { expect } from "bun:test";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { long } from "../../support/marks.ts";
import { startMember } from "../../support/reference-etcd.ts";

/** A name that is valid for a key, a lock and a restore. */
const NAME = "a".repeat(32);

/** The query and the body that make a request valid, and the status that a permitted one has if it is not 200. */
const REQUESTS = {
  "GET /kv": { query: "list" },
  "PUT /kv": { body: "1" },
  "DELETE /kv": { headers: { "if-match": "1" }, status: 412 },
  "POST /txn": { body: '{"then":[{"put":"a","value":"1"}]}' },
  "POST /locks": { query: "wait=0", status: 423 },
  "PUT /locks": { query: "id=1", status: 404 },
  "DELETE /locks": { query: "id=1", status: 404 },
  "POST /copy": { query: "to=b&overwrite" },
  "POST /move": { query: "to=c&overwrite&preview" },
  "POST /import": { query: "no-header&overwrite", body: '{"key":"a","value":"b"}' },
  "GET /archive": { status: 404 },
  "POST /restore": { query: "size=4096" },
  "GET /restore/": { status: 404 },
  "PUT /restore/": { query: "offset=0", body: "a", status: 404 },
  "POST /restore/": { status: 404 },
  "DELETE /restore/": { status: 404 },
};

/** Operations that do not read or write keys, so that etcd's rule for JWTs of an older auth revision does not apply. */
const ADMINISTRATIVE = /\/(?:access|archive|cluster|restore)/;

const CHANGES = {
  "an unrelated user": (name) => ["user/add", { name: `not-${name}`, password: "other" }],
  "a changed password": (name) => ["user/changepw", { name, password: "new" }],
  "a deleted user": (name) => ["user/delete", { name }],
  "a revoked permission": (name) => ["user/revoke", { name, role: "root" }],
};

/** The status of a rejection after each of the changes above, or null if requests are still served. */
const REJECTIONS = {
  password: [null, 401, 401, 403],
  token: [null, 401, 401, 403],
  certificate: [null, null, 403, 403],
};

async function operationsOf(send) {
  const { paths } = await (await send("GET /openapi.json")).json();
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((lowerCase) => {
      const method = lowerCase.toUpperCase();
      const route = path.replace("{name}", "");
      const given = REQUESTS[`${method} ${route}`] ?? REQUESTS[`${method} ${route.slice(0, -1)}`];
      const name = path.endsWith("/") ? `name=${NAME}` : "";
      const query = [name, given?.query].filter(Boolean).join("&");
      return { status: 200, ...given, line: `${method} ${path.replace("{name}", NAME)}?${query}` };
    }),
  );
}

for (const tokens of ["simple", "jwt"]) {
  long.test(`with ${tokens} tokens, every operation follows changes of its user`, async () => {
    const files = new CertificateDirectory();
    const authority = await makeAuthority();
    const tlsOf = async (name) => ({ ca: authority.cert, ...(await authority.issue(name)) });
    const [server, nameless] = [await tlsOf("server"), await tlsOf("")];
    const jwt = `jwt,sign-method=HS256,priv-key=${files.write("jwt.key", "a secret")}`;
    const flags = [
      `--cert-file=${files.write("server.crt", server.cert)}`,
      `--key-file=${files.write("server.key", server.key)}`,
      `--trusted-ca-file=${files.write("ca.crt", authority.cert)}`,
      `--auth-token=${tokens === "jwt" ? jwt : tokens}`,
      ...["--client-cert-auth", "--bcrypt-cost=4", "--unsafe-no-fsync"],
    ];
    const member = await startMember({ kind: "cairn", flags, tls: nameless });
    try {
      const send = (line, options = {}) => {
        const [method, target] = line.split(" ");
        return fetch(member.url + target, { method, tls: nameless, ...options });
      };
      const call = async (path, request, authorization = "") => {
        const headers = authorization === "" ? {} : { authorization };
        const response = await send(`POST /v3/auth/${path}`, {
          headers,
          body: JSON.stringify(request),
        });
        expect([path, response.status]).toEqual([path, 200]);
        return response.json();
      };
      const logIn = async (name) => (await call("authenticate", { name, password: "old" })).token;
      const asRoot = async (path, request) => call(path, request, await logIn("root"));
      await send(`PUT /kv/${NAME}`, { body: "1" });
      await send(`POST /locks/${NAME}?ttl=1h`);
      await call("user/add", { name: "root", password: "old" });
      await call("user/grant", { user: "root", role: "root" });
      await call("enable", {});

      const operations = await operationsOf(send);
      expect(operations.length).toBeGreaterThan(30);
      const check = async (some, when, credentials, rejectionOf) => {
        for (const { line, body, headers, status } of some) {
          const options = { ...credentials, body, headers: { ...headers, ...credentials.headers } };
          const response = await send(line, options);
          const isPublic = line.startsWith("GET /status");
          const { isRoot } = isPublic ? await response.json() : {};
          if (!isPublic) await response.body.cancel();
          const rejection = rejectionOf(isPublic ? "/cluster" : line);
          expect([when, line, isPublic ? isRoot === true : response.status]).toEqual([
            when,
            line,
            isPublic ? rejection === null : (rejection ?? status),
          ]);
        }
      };

      await check(operations, "no credentials", {}, () => 401);
      // Each user tries five operations, because further logins with a wrong password would be delayed.
      const groups = Map.groupBy(operations, (_, position) => Math.floor(position / 5));
      const cases = [...groups].flatMap(([group, some]) =>
        Object.keys(CHANGES).map((change, i) => ({ name: `user${group}-${i}`, some, change, i })),
      );
      for (const { name, some, change, i } of cases) {
        await asRoot("user/add", { name, password: "old" });
        await asRoot("user/grant", { user: name, role: "root" });
        const ways = {
          password: { headers: { authorization: `Basic ${btoa(`${name}:old`)}` } },
          token: { headers: { authorization: `Bearer ${await logIn(name)}` } },
          certificate: { tls: await tlsOf(name) },
        };
        for (const way in ways) await check(some, `${way} before ${change}`, ways[way], () => null);
        await asRoot(...CHANGES[change](name));
        for (const way in ways) {
          const isOldJwt = way === "token" && tokens === "jwt";
          const expected = REJECTIONS[way][i];
          // As in etcd, root may also use such a token for leases.
          const takesOldJwt = (line) =>
            ADMINISTRATIVE.test(line) || (expected === null && line.includes("/leases"));
          await check(some, `${way} after ${change}`, ways[way], (line) =>
            isOldJwt && !takesOldJwt(line) ? 401 : expected,
          );
        }
      }
    } finally {
      await member.remove();
      files.remove();
    }
  });
}
