// Runs `make-mirror` of this etcdctl and of the real one as processes. Both must produce the same
// keys at the destination.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { cairnCommand } from "../../../test/support/cairn-command.ts";
import { TEST_MS } from "../../../test/support/limits.ts";
import { long } from "../../../test/support/marks.ts";
import { referenceProgram } from "../../../test/support/reference.ts";
import { type Member, startMember } from "../../../test/support/reference-etcd.ts";
import { until } from "../../../test/support/until.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { Client } from "../../client/index.ts";
import { BunClock } from "../../io/bun/index.ts";

const MEBI = 1024 * 1024;
/** Only the compiled program can have the name etcdctl, under which it copies into existing keys unasked. */
const MERGE = cairnCommand("ctl").length === 1 ? [] : ["--rev=0"];

type Contents = Readonly<Record<string, string>>;

long.needs("etcd").describe("etcdctl make-mirror", () => {
  let members: Member[] = [];
  let source: Client;
  let destination: Client;

  beforeAll(async () => {
    members = await Promise.all([startMember({ kind: "cairn" }), startMember({ kind: "etcd" })]);
    const clients = members.map(
      ({ endpoint }) => new Client({ clock: new BunClock(), endpoints: [endpoint] }),
    );
    [source, destination] = clients as [Client, Client];
  }, TEST_MS);

  afterAll(async () => {
    for (const client of [source, destination]) client?.close();
    await Promise.all(members.map((member) => member.remove()));
  });

  const put = (client: Client, key: string, value: string) =>
    client.kv.put({ key: utf8(key), value: utf8(value) });

  /** Returns all keys and values at the destination. A long value is replaced by its length. */
  async function contents(): Promise<Contents> {
    const all = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) };
    const { kvs } = await destination.kv.range(all);
    return Object.fromEntries(
      kvs.map(({ key, value }) => [
        utf8Text(key),
        value.length < 100 ? utf8Text(value) : String(value.length),
      ]),
    );
  }

  async function untilCopied(key: string): Promise<Contents> {
    await until(async () => (await destination.kv.range({ key: utf8(key) })).kvs.length > 0);
    return contents();
  }

  /**
   * Mirrors the existing keys and then a few changes. Returns the final contents of the
   * destination.
   */
  async function mirrored(
    [program = "", ...first]: readonly string[],
    flags: readonly string[],
    renamed: (key: string) => string,
  ): Promise<Contents> {
    for (const client of [source, destination]) {
      await client.kv.deleteRange({ key: Uint8Array.of(0), range_end: Uint8Array.of(0) });
    }
    await put(destination, "own", "stays");
    await put(source, "outside", "1");
    for (let i = 0; i < 205; i++) await put(source, `in/${i}`, String(i));
    for (const name of ["x", "y"]) await put(source, `in/${name}`, "v".repeat(0.8 * MEBI));
    await put(source, "in/z", "last");
    const args = [...first, "make-mirror", ...flags, members[1]!.endpoint];
    const env = { PATH: process.env.PATH ?? "", ETCDCTL_ENDPOINTS: members[0]!.endpoint };
    const child = spawn(program, args, { env, stdio: ["ignore", "pipe", "pipe"] });
    const ended = new Promise((resolve) => child.on("close", resolve));
    try {
      await untilCopied(renamed("in/z"));
      const key = utf8("in/1");
      await source.kv.txn({
        success: [
          { request_put: { key, value: utf8("in a txn") } },
          { request_delete_range: { key: utf8("in/2") } },
        ],
      });
      await source.kv.deleteRange({ key });
      await put(source, "in/1", "again");
      await put(source, "in/end", "");
      return await untilCopied(renamed("in/end"));
    } finally {
      child.kill("SIGKILL");
      await ended;
    }
  }

  const forms: readonly (readonly [flags: readonly string[], renamed: (key: string) => string])[] =
    [
      [[], (key) => key],
      [["--prefix=in/"], (key) => key],
      [["--prefix=in/", "--dest-prefix=copy/"], (key) => key.replace("in/", "copy/")],
      [["--prefix=in/", "--no-dest-prefix"], (key) => key.replace("in/", "")],
    ];
  for (const [flags, renamed] of forms) {
    test(
      `with ${flags.join(" ") || "no flags"}`,
      async () => {
        const expected = await mirrored([referenceProgram("etcdctl")], flags, renamed);
        expect(await mirrored(cairnCommand("ctl"), [...MERGE, ...flags], renamed)).toEqual(
          expected,
        );
        expect(expected.own).toBe("stays");
      },
      TEST_MS,
    );
  }
});
