// Signed tokens (--auth-token=jwt): what a real etcd signs counts at cairn, and the other way round, and both refuse the
// same forgeries with the same words.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { createHmac, generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import type { Member } from "../../support/reference-etcd.ts";
import { FORGED } from "./auth-divergences.ts";
import { AuthUsers, textOf } from "./auth-users.ts";
import { type CallOptions, method } from "./grpc-client.ts";
import { compareSteps, openPair } from "./harness.ts";
import type { JsonObject } from "./plain.ts";
import type { Step } from "./trace.ts";

const SECRET = "a secret that both servers know\n";
const PEM = { privateKeyEncoding: { type: "pkcs8", format: "pem" } } as const;
const PUBLIC = { publicKeyEncoding: { type: "spki", format: "pem" } } as const;

const OPTIONS = {
  RS256: { priv: "rsa.pem", pub: "rsa.pub" },
  PS512: { priv: "rsa.pem", pub: "" },
  ES256: { priv: "ec.pem", pub: "" },
  HS256: { priv: "secret", pub: "" },
} as const;

long.needs("etcd").describe("differential: signed tokens", () => {
  let directory = "";
  const members: Member[] = [];
  const rsa = generateKeyPairSync("rsa", { modulusLength: 2048, ...PEM, ...PUBLIC });
  const ec = generateKeyPairSync("ec", { namedCurve: "prime256v1", ...PEM, ...PUBLIC });
  const files = { "rsa.pem": rsa.privateKey, "rsa.pub": rsa.publicKey, "ec.pem": ec.privateKey };

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "cairn-jwt-"));
    for (const [name, text] of Object.entries({ ...files, secret: SECRET })) {
      writeFileSync(join(directory, name), text, { mode: 0o600 });
    }
  });

  afterAll(async () => {
    await Promise.all(members.map((member) => member.remove()));
    rmSync(directory, { recursive: true, force: true });
  });

  async function open(name: string, { priv, pub }: { priv: string; pub: string }) {
    const keys = [
      ...(priv === "" ? [] : [`priv-key=${join(directory, priv)}`]),
      ...(pub === "" ? [] : [`pub-key=${join(directory, pub)}`]),
    ];
    const option = ["jwt", `sign-method=${name}`, ...keys, "ttl=10m"].join(",");
    const own: Member[] = [];
    const pair = await openPair(own, { flags: ["--bcrypt-cost=4", `--auth-token=${option}`] });
    members.push(...own);
    return [new AuthUsers(pair.reference), new AuthUsers(pair.subject)] as const;
  }

  for (const [name, keys] of Object.entries(OPTIONS)) {
    test(
      `${name}: each takes the tokens of the other`,
      async () => {
        const [etcd, cairn] = await open(name, keys);
        await Promise.all([etcd.prepare(), cairn.prepare()]);
        for (const [giver, taker] of [
          [etcd, cairn],
          [cairn, etcd],
        ] as const) {
          const metadata = { token: giver.tokens.get("reader")! };
          expect(await read(taker, { metadata })).toBe("ok");
          // Any change of users makes all tokens old.
          await taker.asRoot([["Auth", "RoleAdd", { name: "one more" }]]);
          expect(await read(taker, { metadata })).toBe(
            "3 etcdserver: revision of auth store is old",
          );
          expect(await leasesByRoot(taker)).toEqual(["ok", "ok"]);
        }
        if (name !== "HS256") return;
        const [expected, seen] = await Promise.all([forgeries(etcd), forgeries(cairn)]);
        compareSteps(expected, seen);
      },
      TEST_MS,
    );
  }

  test(
    "a member with only a public key gives out no tokens",
    async () => {
      const sides = await open("RS256", { priv: "", pub: "rsa.pub" });
      const answers = await Promise.all(sides.map((side) => side.prepare().catch(String)));
      expect(answers[0]).toContain("token signing attempted with verify-only key");
      expect(answers[1]).toBe(answers[0]!);
    },
    TEST_MS,
  );
});

async function read({ side }: AuthUsers, options: CallOptions): Promise<string> {
  return textOf(await side.grpc.unary(method("KV", "Range"), { key: "b" }, options));
}

/** Root looks at leases and their keys with a token that is too old to read a key. */
function leasesByRoot({ side, tokens }: AuthUsers): Promise<string[]> {
  const metadata = { token: tokens.get("root")! };
  const ask = async (name: string, request: JsonObject) =>
    textOf(await side.grpc.unary(method("Lease", name), request, { metadata }));
  return Promise.all([ask("LeaseLeases", {}), ask("LeaseTimeToLive", { ID: "1", keys: true })]);
}

const NOW = Math.floor(Date.now() / 1000);
const HEAD = { alg: "HS256", typ: "JWT" };

/** Tokens with the right secret and something wrong, or unusual, about them. */
async function forgeries(users: AuthUsers): Promise<Step[]> {
  await users.login();
  const { revision } = claimsOf(users.tokens.get("reader")!);
  const claims = { username: "reader", revision, exp: NOW + 600 };
  const tokens: Record<string, string> = {
    "as it should be": signed(HEAD, claims),
    "without typ": signed({ alg: "HS256" }, claims),
    "no algorithm": signed({ alg: "none" }, claims),
    "another algorithm": signed({ alg: "HS512" }, claims, "sha512"),
    "without exp": signed(HEAD, { ...claims, exp: undefined }),
    expired: signed(HEAD, { ...claims, exp: NOW - 5 }),
    "exp as text": signed(HEAD, { ...claims, exp: String(NOW + 600) }),
    "from the future": signed(HEAD, { ...claims, nbf: NOW + 600 }),
    "issued in the future": signed(HEAD, { ...claims, iat: NOW + 600 }),
    "without a user": signed(HEAD, { ...claims, username: undefined }),
    "an empty user": signed(HEAD, { ...claims, username: "" }),
    "an unknown user": signed(HEAD, { ...claims, username: "missing" }),
    "a user as number": signed(HEAD, { ...claims, username: 5 }),
    "without a revision": signed(HEAD, { ...claims, revision: undefined }),
    "a revision as text": signed(HEAD, { ...claims, revision: String(revision) }),
    "a revision with a fraction": signed(HEAD, { ...claims, revision: revision + 0.5 }),
    "an old revision": signed(HEAD, { ...claims, revision: 1 }),
    "a wrong signature": `${signed(HEAD, claims).slice(0, -4)}AAAA`,
    "without a signature": signed(HEAD, claims).replace(/\.[^.]*$/, "."),
    "two parts": signed(HEAD, claims).replace(/\.[^.]*$/, ""),
    "one more part": `${signed(HEAD, claims)}.x`,
    "with padding": `${signed(HEAD, claims)}=`,
    "no JSON": `${part("{")}.${part("}")}.x`,
    "a list": signed(HEAD, [1]),
    null: signed(HEAD, null),
    Bearer: `Bearer ${signed(HEAD, claims)}`,
  };
  const steps: Step[] = [];
  for (const [name, token] of Object.entries(tokens)) {
    const answer = await read(users, { metadata: { token } });
    steps.push({ call: FORGED + name, request: null, answer });
  }
  return steps;
}

function signed(head: object, claims: object | null, hash = "sha256"): string {
  const text = `${part(JSON.stringify(head))}.${part(JSON.stringify(claims))}`;
  return `${text}.${createHmac(hash, SECRET).update(text).digest("base64url")}`;
}

function claimsOf(token: string): { revision: number } {
  return JSON.parse(Buffer.from(token.split(".")[1]!, "base64url").toString());
}

function part(text: string): string {
  return Buffer.from(text).toString("base64url");
}
