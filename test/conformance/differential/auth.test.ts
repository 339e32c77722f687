// Who may do what: every RPC and every form of an operation, sent by every kind of user to a real etcd and to cairn.
// Both must give the same code and the same text.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { isTried } from "../../../src/io/testing/test-seed.ts";
import { TEST_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import type { Member } from "../../support/reference-etcd.ts";
import { ADMIN_FORMS, type Call, FORMS, type Form } from "./auth-forms.ts";
import { AuthUsers, textOf, verdicts } from "./auth-users.ts";
import { method } from "./grpc-client.ts";
import { compareSteps, openPair, subjectIsReference } from "./harness.ts";
import type { Step } from "./trace.ts";

const CALLERS = 10;

needs("etcd").describe("differential: users, roles and permissions", () => {
  const members: Member[] = [];
  let sides: AuthUsers[] = [];

  beforeAll(async () => {
    const flags = ["--bcrypt-cost=4", "--unsafe-no-fsync"];
    const { reference, subject } = await openPair(members, { flags });
    sides = [new AuthUsers(reference), new AuthUsers(subject)];
    await Promise.all(sides.map((side) => side.prepare()));
  }, TEST_MS);

  afterAll(async () => {
    for (const { side } of sides) side.close();
    await Promise.all(members.map((member) => member.remove()));
  });

  async function compare(forms: readonly Form[]): Promise<void> {
    const [expected, seen] = await Promise.all(sides.map((users) => verdicts(users, forms)));
    compareSteps(expected!, seen!);
    expect(seen!.length).toBe(forms.length * CALLERS);
  }

  test(
    "every form of every call has the same verdict",
    () => compare(FORMS.filter((_, i) => isTried(i))),
    TEST_MS,
  );
  test("so have the calls that change users and roles", () => compare(ADMIN_FORMS), TEST_MS);

  test("tokens count in the same forms", async () => {
    const [expected, seen] = await Promise.all(sides.map(tokenForms));
    compareSteps(expected!, seen!);
  });

  needs({ "cairn as the subject": !subjectIsReference }).test(
    "a range stream needs what a range needs",
    async () => {
      const cairn = sides[1]!;
      const ranges = FORMS.filter(({ method }) => method === "Range");
      const streams = ranges.map(
        (form): Form => ({ ...form, method: "RangeStream", kind: "stream" }),
      );
      const asStreams = await verdicts(cairn, streams);
      expect(asStreams).toEqual(await verdicts(cairn, ranges));
    },
  );

  // This one is the last, because it takes users and roles away.
  test("tokens and permissions count as long after each change", async () => {
    const [expected, seen] = await Promise.all(sides.map(afterChanges));
    compareSteps(expected!, seen!);
  });
});

type Fields = Readonly<Record<string, string>>;

function metadataForms(token: string): Fields[] {
  const letters = token.split(".")[0]!;
  return [
    { token },
    { authorization: token },
    { authorization: `Bearer ${token}` },
    { token: `Bearer ${token}` },
    { token: "", authorization: token },
    { token: "bad", authorization: token },
    { token, authorization: "bad" },
    { token: "" },
    { token: letters },
    { token: `${letters}.1` },
    { token: `${letters}.x` },
    { token: `${token}.1` },
  ];
}

/**
 * No form here has both `authorization` and `grpc-metadata-authorization`: etcd takes the headers in
 * the random order of a Go map, and the first of the two counts (24 of 200 such requests got through).
 */
function headerForms(token: string): Fields[] {
  return [
    { authorization: token },
    { authorization: `Bearer ${token}` },
    { authorization: "" },
    { "grpc-metadata-token": token },
    { "grpc-metadata-authorization": token },
    { "grpc-metadata-token": "bad", authorization: token },
    { "grpc-metadata-token": token, authorization: "bad" },
    { token },
  ];
}

/** One call with its token in each place and each form that clients try. */
async function tokenForms({ side, tokens }: AuthUsers): Promise<Step[]> {
  const token = tokens.get("reader")!;
  const steps: Step[] = [];
  for (const metadata of metadataForms(token)) {
    const answer = textOf(await side.grpc.unary(RANGE, { key: "b" }, { metadata }));
    steps.push({ call: "gRPC", request: withoutToken(metadata, token), answer });
  }
  for (const headers of headerForms(token)) {
    const { status } = await side.http.raw("/v3/kv/range", { body: { key: "Yg==" }, headers });
    steps.push({ call: "JSON", request: withoutToken(headers, token), answer: status });
  }
  return steps;
}

const RANGE = method("KV", "Range");

/** Both servers give out tokens of their own. */
function withoutToken(fields: object, token: string): string {
  return JSON.stringify(fields)
    .replaceAll(token.split(".")[0]!, "<token>")
    .replace(/\.\d\d+/, "");
}

const CHANGES: readonly Call[] = [
  ["Auth", "UserRevokeRole", { name: "reader", role: "reads" }],
  ["Auth", "UserGrantRole", { user: "reader", role: "writes" }],
  ["Auth", "RoleDelete", { role: "writes" }],
  ["Auth", "RoleRevokePermission", { role: "reads and writes", key: "a", range_end: "e" }],
  ["Auth", "UserChangePassword", { name: "one key", password: "x" }],
  ["Auth", "UserDelete", { name: "two that meet" }],
  ["Auth", "UserAdd", { name: "two that meet", password: "x" }],
  ["Auth", "AuthDisable", {}],
  ["Auth", "AuthEnable", {}],
];

/** Everybody reads and writes a key after each change, with the token from before it. */
async function afterChanges(users: AuthUsers): Promise<Step[]> {
  const steps: Step[] = [];
  for (const change of CHANGES) {
    await users.asRoot([change]);
    for (const form of FORMS.filter(({ name }) => name === "range of a key" || name === "put")) {
      for (const caller of users.tokens.keys()) {
        const call = `${form.name} after ${change[1]} by ${caller}`;
        steps.push({ call, request: null, answer: await users.ask(caller, form) });
      }
    }
  }
  return steps;
}
