import { afterAll, beforeAll, expect, test } from "bun:test";
import { startControlMember } from "./testing/control-member.ts";

let member;
beforeAll(async () => {
  member = await startControlMember();
});
afterAll(() => member[Symbol.asyncDispose]());

test.each([
  ["put /g hello world", "", 'no effect: "world"'],
  ["put /g x –ttl 1h", "", "not the flag --ttl"],
  ["get a b c", "", 'no effect: "c"'],
  ["member list a b", "", 'no effect: "a" "b"'],
  ["member lsit", "", 'no effect: "lsit"'],
  ["txn", "\nput /g hello world\n\n\n", 'no effect: "world"'],
  ["txn", 'ver("a") = "1" or 2\n\n\n\n', 'no effect: "or 2"'],
])("%s %j warns only under the name cairn", async (line, input, warning) => {
  expect(await member.run(`cairn ${line}`, input)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(warning),
  });
  expect(await member.run(`etcdctl ${line}`, input)).toMatchObject({ code: 0, stderr: "" });
});

test.each([
  ["del /w/ –prefix", ""],
  ["del /w/ —prefix=true", ""],
  ["del /w/ –prefix\u00a0", ""],
  ["del /w/ \u00a0--prefix", ""],
  ["del /w/ \u200b--prefix", ""],
  ["del /w/ “--prefix”", ""],
  ["del /w/ ‑‑from‑key", ""],
  ["get /w/ −w json", ""],
  ["watch /w/ –-prefix", ""],
  ["watch -i", "watch /w/ –prefix\n"],
  ["txn", "\ndel /w/ –prefix\n\n\n"],
  ["role grant-permission r read /w/ –prefix", ""],
  ["role revoke-permission r /w/ –prefix", ""],
])("%s %j is an error", async (line, input) => {
  const { code, stderr } = await member.run(`cairn ${line}`, input);
  expect([code, stderr]).toEqual([128, expect.stringMatching(/^Error: .*typographic dash/)]);
});

test.each(["etcdctl get a –prefix", "cairn get -- a –prefix", "cairn get –a –z"])(
  "%s reads a range",
  async (line) => {
    expect(await member.run(line)).toMatchObject({ code: 0, stderr: "" });
  },
);

test("an incomplete transaction says what it lacks", async () => {
  expect((await member.run("cairn txn", "\nput a b\n")).stderr).toContain("empty line");
  expect((await member.run("etcdctl txn", "\nput a b\n")).stderr).toBe("Error: EOF\n");
});

test.each([
  ["quota-backend-bytes", "8Gi", 2 ** 33],
  ["quota-backend-bytes", "512m", 2 ** 29],
  ["max-txn-ops", "1K", 1024],
  ["auto-compaction-retention", "10m", "10m"],
])("config set %s %s means %p", async (name, text, value) => {
  expect((await member.run(`cairn config set ${name} ${text}`)).stdout).toStartWith(
    `${name} is ${value} `,
  );
});

test("quota list gives each prefix its own printable name", async () => {
  for (const prefix of ["q\udcfe", "q\udcff", "q\x1b[2J", "qé"])
    await member.run(`cairn quota set ${prefix} 1.5G`);
  const { stdout } = await member.run("cairn quota list");
  expect(stdout.match(/\S+(?= \| +1\.5G)/g).sort()).toEqual([
    '"q\\x1b[2J"',
    '"q\\xfe"',
    '"q\\xff"',
    "qé",
  ]);
  const quotas = JSON.parse((await member.run("cairn quota list -w json")).stdout);
  expect(new Set(quotas.map(({ prefix }) => prefix)).size).toBe(4);
});
