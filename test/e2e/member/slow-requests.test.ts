// What a member logs of slow requests, beside a real etcd: both are told that everything is slow.

import { afterAll, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { TEST_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import { type Member, type MemberKind, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const APPLY = "apply request took too long";
const STATS = "request stats";

/** etcd 3.5 has a fixed limit for calls, but tells the same of each at level debug. */
const FLAGS: Readonly<Record<MemberKind, readonly string[]>> = {
  etcd: ["--experimental-warning-apply-duration=1ns", "--log-level=debug"],
  cairn: ["--experimental-warning-apply-duration=1ns", "--warning-unary-request-duration=1ns"],
};

const [key, value, range_end] = [utf8('k"\n\u0001é'), utf8("secret"), utf8("z")];
const putFirst = { request_put: { key, value } };
const readFirst = { request_range: { key } };
const CALLS: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  Put: ({ kv }) => kv.put({ key, value }),
  "Put with a lease that is not there": ({ kv }) => kv.put({ key, value, lease: 5n }),
  Range: ({ kv }) => kv.range({ key, range_end, limit: 3, sort_order: 1, sort_target: 3 }),
  "Txn that writes": ({ kv }) =>
    kv.txn({
      compare: [
        { target: 3, key, value },
        { result: 1, key, version: 0 },
      ],
      success: [putFirst, readFirst],
      failure: [{ request_txn: { success: [putFirst] } }, readFirst],
    }),
  "Txn that reads": ({ kv }) => kv.txn({ success: [readFirst], failure: [readFirst] }),
  DeleteRange: ({ kv }) => kv.deleteRange({ key: utf8("none"), range_end: utf8("o") }),
};

type Line = Readonly<Record<string, unknown>>;

/** Calls until the log has both lines: a member writes ten of a kind in a second, and leaves the others out. */
async function linesOf(member: Member, client: Client, name: string): Promise<[Line, Line]> {
  const [apply, stats] = [new Set<string>(), new Set<string>()];
  await until(async () => {
    const before = member.log().length;
    await CALLS[name]!(client).catch(() => {});
    for (const line of member.log().slice(before).split("\n")) {
      if (line.includes(`"${APPLY}"`)) apply.add(line);
      if (line.includes(`"${STATS}"`)) stats.add(line);
    }
    return apply.size > 0 && stats.size > 0;
  });
  return [JSON.parse([...apply][0]!), JSON.parse([...stats][0]!)];
}

/** etcd 3.7 sets other brackets than 3.5, and no blanks before them. */
const requestText = (field: unknown): string =>
  `${field ?? ""}`
    .replace(/ID:\d+/, "ID")
    .replaceAll("{", "<")
    .replaceAll("}", ">")
    .replace(/ +(>|$)/g, "$1")
    .replace(/ +/g, " ");

/** Without times, addresses, and what differs by design: ids of requests, and sizes with the header's numbers. */
function comparable({ prefix, request, response, ...line }: Line): object {
  return {
    prefix,
    request: requestText(request),
    response: `${response ?? ""}`.replace(/size:\d+$/, "size"),
    fields: Object.keys(line)
      .filter((name) => name !== "left-out")
      .sort(),
    type: line["response type"],
    counts: [line["request count"], line["response count"]],
    content: requestText(line["request content"]),
  };
}

const ends: (() => unknown)[] = [];
afterAll(async () => {
  for (const end of ends.reverse()) await end();
});

async function start(kind: MemberKind) {
  const member = await startMember({ kind, flags: FLAGS[kind] });
  const client = new Client({ clock: new BunClock(), endpoints: [member.endpoint] });
  ends.push(
    () => member.remove(),
    () => client.close(),
  );
  return { member, client };
}

needs("etcd").describe("slow requests in the log, beside a real etcd's", () => {
  test(
    "the same fields and texts",
    async () => {
      const [ours, theirs] = [await start("cairn"), await start("etcd")];
      for (const name of Object.keys(CALLS)) {
        const [apply, stats] = await linesOf(ours.member, ours.client, name);
        const expected = await linesOf(theirs.member, theirs.client, name);
        expect([name, comparable(apply), comparable(stats)]).toEqual([
          name,
          ...expected.map(comparable),
        ]);
        expect(JSON.stringify([apply, stats])).not.toContain("secret");
      }
    },
    TEST_MS,
  );
});
