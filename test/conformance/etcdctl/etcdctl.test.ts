// The real etcdctl drives cairn, and ours drives the real etcd: both print, byte for byte but for ids and
// times, what the real etcdctl prints with the real etcd.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { isTried } from "../../../src/io/testing/test-seed.ts";
import { TEST_MS } from "../../support/limits.ts";
import { hasLongTests, long, needs } from "../../support/marks.ts";
import { type Member, type MemberKind, startMember } from "../../support/reference-etcd.ts";
import { GrpcClient, method } from "../differential/grpc-client.ts";
import type { JsonObject } from "../differential/plain.ts";
import { okOf } from "../differential/side.ts";
import { controlCommands as all } from "./control-commands.ts";
import { type ControlProgram, type ControlResult, ControlSession } from "./control-run.ts";

/** Commands that change nothing can be left out without a difference for the others. */
const isLook = ([first, second]: readonly string[]): boolean =>
  first === "get" || ["get", "list", "status", "hashkv"].includes(second ?? "");
const controlCommands = all.filter(({ args }, i) => isTried(i) || !isLook(args));

async function identityOf(member: Member): Promise<{ clusterId: bigint; memberId: bigint }> {
  const client = new GrpcClient(member.endpoint);
  const answer = okOf(await client.unary(method("Maintenance", "Status"), {}));
  client.close();
  const header = answer.header as JsonObject;
  return {
    clusterId: BigInt(header.cluster_id as string),
    memberId: BigInt(header.member_id as string),
  };
}

interface ListRun {
  readonly results: readonly ControlResult[];
  /** What ended the list early: the server died. */
  readonly died: string;
}

async function runAll(kind: MemberKind, program: ControlProgram): Promise<ListRun> {
  const member = await startMember({ kind });
  try {
    const session = new ControlSession(program, member, await identityOf(member));
    const results: ControlResult[] = [];
    let ended = false;
    member.exited.then(() => {
      ended = true;
    });
    for (const command of controlCommands) {
      results.push(await session.run(command));
      if (ended) return { results, died: `at ${command.args.join(" ")}: ${member.log()}` };
    }
    return { results, died: "" };
  } finally {
    await member.remove();
  }
}

needs("etcd").describe("etcdctl", () => {
  const both: readonly [MemberKind, ControlProgram][] = [
    ["cairn", "reference"],
    ["etcd", "cairn"],
  ];
  // Each run compares other commands of ours in src/cli/ctl/etcdctl-reference.test.ts.
  const pairs: typeof both =
    process.env.CAIRN_SUBJECT === "reference" ? [["etcd", "reference"]] : both;
  const compared = pairs.slice(0, hasLongTests ? 2 : 1);
  let expected: readonly ControlResult[] = [];
  let found: readonly ListRun[] = [];
  beforeAll(async () => {
    const others = compared.map(([kind, program]) => runAll(kind, program));
    const [first, ...rest] = await Promise.all([runAll("etcd", "reference"), ...others]);
    expected = first!.results;
    found = rest;
  }, TEST_MS);

  for (const [index, [kind, program]] of pairs.entries()) {
    (index === 0 ? describe : long.describe)(`${program} etcdctl with ${kind}`, () => {
      test("the server lives to the end", () => {
        expect(found[index]!.died).toBe("");
      });
      for (const command of all) {
        const { args, stdin } = command;
        const at = controlCommands.indexOf(command);
        (at < 0 ? long.test : test)(
          `${args.join(" ")}${stdin ? ` < ${JSON.stringify(stdin)}` : ""}`,
          () => {
            expect(found[index]!.results[at]).toEqual(expected[at]!);
          },
        );
      }
    });
  }

  afterAll(() => {
    console.log(`etcdctl: ${controlCommands.length} commands compared`);
  });
});
