// Everything that etcd's operators type, set and read, beside the real programs: one table for each kind. The compiled
// programs answer, as they are shipped.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { normalOutput } from "../../../src/cli/ctl/testing/normal-output.ts";
import { cairnCommand, OUTPUT_OF_REFERENCE } from "../../support/cairn-command.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import { referenceProgram } from "../../support/reference.ts";
import {
  freePort,
  type Member,
  type MemberKind,
  startMember,
} from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { HELD as DOCUMENTED, INVOCATIONS, type Invocation, LATER } from "./documents.ts";
import { helpOfCommands, helpOfProgram, metricFamilies, OWN_HELP } from "./help-texts.ts";
import { expectRows, heldBy, type Row } from "./rows.ts";
import * as flags from "./server-flags.ts";

const KINDS: readonly MemberKind[] = ["etcd", "cairn"];
type Tool = Invocation["tool"];

function words(kind: MemberKind, tool: Tool): string[] {
  if (kind === "etcd") return [referenceProgram(tool)];
  return [...cairnCommand(tool === "etcdctl" ? "ctl" : "util"), OUTPUT_OF_REFERENCE];
}

/** Ids and times, the log of what went well, and help, whose words are our own. */
function withoutDetails(text: string): string {
  if (/^NAME:|^Usage:/m.test(text)) return [...text.matchAll(/^Error: .*$/gm)].join("\n");
  const plain = text.replace(/^\{"level":"info".*\n/gm, "");
  return normalOutput(plain.replace(/\b[0-9a-f]{13,16}\b/g, "0123456789abcdef"));
}

/** Families about what a member of cairn has no part of. */
const FOREIGN_FAMILIES: readonly RegExp[] = [
  /^go_|^promhttp_|^etcd_server_go_version$/, // Go's runtime and libraries
  /^etcd_debugging_store_/, // version 2 of the API
  /^etcd_debugging_disk_backend_commit_|_index_compaction_pause_/, // steps of bbolt's own commit
  /^etcd_grpc_proxy_/, // on the pages of `etcd grpc-proxy`
  /^etcd_debugging_(?:auth_revision|mvcc_range_total)$/,
  /^etcd_(?:debugging_)?snap_(?:save_|fsync_)/, // snapshot files of version 2's store
];

needs("etcd").describe("acceptance", () => {
  const files = new CertificateDirectory();
  const members = new Map<MemberKind, Member>();
  const all: Member[] = [];

  async function startAll(kind: MemberKind): Promise<void> {
    const member = await startMember({ kind, flags: flags.STARTED_WITH });
    all.push(member);
    members.set(kind, member);
  }

  beforeAll(() => Promise.all(KINDS.map(startAll)), TEST_MS);
  afterAll(async () => {
    await Promise.all(all.map((member) => member.remove()));
    files.remove();
  });

  async function outcome(kind: MemberKind, { tool, words: args }: Invocation) {
    const { endpoint } = members.get(kind)!;
    // Both etcdutl read the same files.
    const { directory } = members.get(tool === "etcdutl" ? "etcd" : kind)!;
    const cmd = [...words(kind, tool), ...args];
    const environment = { ETCDCTL_ENDPOINTS: endpoint, ETCDCTL_API: "3" };
    const ended = await runProgram({ cmd, cwd: directory, environment, limitMs: WAIT_MS });
    const [stdout, stderr] = [ended.stdout, ended.stderr].map(withoutDetails);
    return { code: ended.code, stdout, stderr };
  }

  test(
    "what documents tell their readers to type",
    async () => {
      const rows: Row[] = Object.entries(DOCUMENTED).map(([row, [file, text]]) =>
        heldBy(row, file, text),
      );
      for (const invocation of INVOCATIONS) {
        const [expected, seen] = await Promise.all(KINDS.map((kind) => outcome(kind, invocation)));
        rows.push({ row: invocation.row, expected, seen });
      }
      expectRows(rows);
    },
    TEST_MS,
  );

  test("commands that the real programs have since 3.6, or do not have", async () => {
    const rows: Row[] = [];
    for (const [line, code, text] of LATER) {
      const invocation = { row: line, tool: "etcdctl", words: line.split(" ") } as const;
      const seen = await outcome("cairn", invocation);
      const said = `${seen.stdout}${seen.stderr}`;
      const isSaid = said.includes(text) ? text : said;
      rows.push({
        row: line,
        expected: { code, said: text },
        seen: { code: seen.code, said: isSaid },
      });
    }
    expectRows(rows);
  });

  test("every flag of a server", async () => {
    const help = Bun.spawnSync([referenceProgram("etcd"), "--help"]);
    const text = `${help.stdout}${help.stderr}`;
    const known = new Set([...text.matchAll(/^ {2}--([\w-]+)/gm)].map((match) => match[1]!));
    expect(known.size).toBeGreaterThan(100);
    const paths = { certificate: "", key: "", authority: "", revoked: "" };
    const started = [...flags.STARTED_WITH, ...flags.securedWith(paths)];
    const tried = new Set([
      ...started.map((flag) => flag.replace(/^--|=.*/g, "")),
      ...flags.ALWAYS_SET,
      ...Object.keys(flags.HELD),
    ]);
    const rows = [...known].map((row) => ({ row, expected: true, seen: tried.has(row) }));
    expectRows([
      ...rows,
      ...Object.entries(flags.HELD).map(([row, [file, name]]) => heldBy(row, file, name)),
      {
        row: "flags without an effect are named in the log",
        expected: flags.WITHOUT_EFFECT,
        seen: [
          ...members
            .get("cairn")!
            .log()
            .matchAll(/--([\w-]+) has no effect in cairn/g),
        ]
          .map((match) => match[1]!)
          .sort(),
      },
    ]);
  });

  test(
    "certificates on all sides",
    async () => {
      const authority = await makeAuthority();
      const { cert, key } = await authority.issue("server");
      const paths = {
        certificate: files.write("server.crt", cert),
        key: files.write("server.key", key),
        authority: files.write("ca.crt", authority.cert),
        revoked: files.write("crl.pem", await authority.revoke([])),
      };
      const startSecured = async (kind: MemberKind): Promise<Row> => {
        const ports = { client: await freePort(), peer: await freePort() };
        const peer = `https://127.0.0.1:${ports.peer}`;
        const urls = [`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`];
        const member = await startMember({
          kind,
          ports,
          flags: [...flags.securedWith(paths), ...urls, `--initial-cluster=m1=${peer}`],
          tls: { ca: authority.cert, cert, key },
        });
        all.push(member);
        return { row: kind, expected: true, seen: !member.log().includes('"level":"error"') };
      };
      expectRows(await Promise.all(KINDS.map(startSecured)));
    },
    TEST_MS,
  );

  for (const [tool, ...roots] of [
    ["etcdctl", []],
    ["etcdutl", []],
    ["etcd", ["gateway"], ["grpc-proxy"]],
  ] as const) {
    test(
      `every command and flag of ${tool}`,
      async () => {
        const [theirs, ours] = await Promise.all([
          helpOfCommands(helpOfProgram(referenceProgram(tool)), roots),
          helpOfCommands(OWN_HELP[tool], roots),
        ]);
        expect(theirs.size).toBeGreaterThan(3);
        const rows = [...theirs].map(([row, expected]) => {
          const found = ours.get(row) ?? new Set<string>();
          return { row, expected: [...expected], seen: [...expected].filter((f) => found.has(f)) };
        });
        expectRows(rows);
      },
      TEST_MS,
    );
  }

  test("every family of metrics", async () => {
    const [theirs, ours] = await Promise.all(
      KINDS.map(async (kind) => metricFamilies(members.get(kind)!.url)),
    );
    const wanted = [...theirs!].filter((name) => !FOREIGN_FAMILIES.some((own) => own.test(name)));
    expectRows(wanted.map((row) => ({ row, expected: true, seen: ours!.has(row) })));
  });
});
