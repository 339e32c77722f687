/**
 * Run by hand: a member under loads that want more memory than there is. `bun test/soak/memory-limit.ts
 * [--limit 256M] [--keys 1000000] [--program "COMMAND"] [--control-group]`. The command gets etcd's flags. The process is
 * killed when its resident memory passes the limit. Exits with 1 when that happens, or when the member
 * does not serve in the end. With `--program /opt/etcd/etcd` it shows what etcd does.
 *
 * With `--control-group` the member runs in a group of its own that has this limit. There the kernel
 * kills, and cairn finds the limit by itself. It needs the right to make such groups, as root mostly has.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { encodeRangeRequest, ProtoWriter } from "../../src/api/index.ts";
import { parseByteSize } from "../../src/base/parse-byte-size.ts";
import { askAll } from "../bench/scale/ask-all.ts";
import { keyOf, putRequests } from "../bench/scale/requests.ts";
import { startScaled } from "../bench/scale/scaled-member.ts";
import { cairnCommand } from "../support/cairn-command.ts";
import { ControlGroup } from "../support/control-group.ts";
import { envelope } from "../support/grpc-fixture.ts";
import { freePort } from "../support/reference-etcd.ts";

const POLL_MS = 5;
const DELETED_AT_ONCE = 10_000;
const RETRY_MS = 100;
const TRIES_MAX = 100;
const LARGE_VALUE_BYTES = 1_000_000;
const OPTIONS = { connections: 8, calls: 32, answersPerStream: 0, mayRefuse: true };

const { values } = parseArgs({
  options: {
    limit: { type: "string", default: "256M" },
    keys: { type: "string", default: "1000000" },
    program: { type: "string" },
    "control-group": { type: "boolean", default: false },
  },
});
const limitBytes = parseByteSize(values.limit);
if (limitBytes === null) throw new Error(`${values.limit} is no size`);
const group = values["control-group"] ? new ControlGroup(limitBytes) : null;
const limitFlags = group === null ? [`--memory-limit=${values.limit}`] : [];
const own = [...cairnCommand("server"), ...limitFlags];
const program = [...(group?.join ?? []), ...(values.program?.split(" ") ?? own)];
const directory = mkdtempSync(join(tmpdir(), "cairn-memory-"));
const ports = { client: await freePort(), peer: await freePort() };
const member = await startScaled(program, directory, ports);
let peakBytes = 0;
let isKilled = false;
const poll = setInterval(() => {
  if (isKilled) return;
  if (group !== null) {
    isKilled = group.hasKilled();
    return;
  }
  peakBytes = Math.max(peakBytes, member.anonymousBytes());
  if (peakBytes <= limitBytes) return;
  isKilled = true;
  void member.kill();
}, POLL_MS);

const loads = {
  "small keys": () => putRequests(Number(values.keys), 16, 100),
  "lists of everything": () => listRequests(40),
  "large values": () => putRequests(600, LARGE_VALUE_BYTES, 1),
  "one list of everything": () => listRequests(1),
};
let isServing = false;
try {
  for (const [name, requests] of Object.entries(loads)) {
    const method = name.includes("list") ? "KV/Range" : "KV/Txn";
    const asked = await askAll(member.port, method, requests(), OPTIONS);
    asked.close();
    if (group !== null) peakBytes = group.takePeakBytes();
    const peak = `${Math.round(peakBytes / 1e6)} MB at most`;
    console.log(`${name}: ${asked.refusedCount} requests refused, ${peak}`);
    peakBytes = 0;
  }
  isServing = await makesRoom();
  console.log(`after deletes and a compaction it takes ${isServing ? "" : "no "}writes again`);
} catch (error) {
  isKilled ||= group?.hasKilled() ?? false;
  console.log(isKilled ? `killed above ${values.limit}` : String(error));
} finally {
  clearInterval(poll);
  await member.kill();
  group?.remove();
  rmSync(directory, { recursive: true });
}
process.exit(isServing && !isKilled ? 0 : 1);

/** Deletes the keys part by part and compacts: both always go through. Then there is room for a put. */
async function makesRoom(): Promise<boolean> {
  let revision = 0;
  for (let from = 0; from < Number(values.keys); from += DELETED_AT_ONCE) {
    const range = { key: base64(keyOf(from)), range_end: base64(keyOf(from + DELETED_AT_ONCE)) };
    revision = Number((await post("deleterange", range)).header.revision);
  }
  await post("compaction", { revision, physical: true });
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const answer = await post("put", { key: base64(keyOf(0)), value: "" }).catch(() => null);
    if (answer !== null) return true;
    await Bun.sleep(RETRY_MS);
  }
  return false;
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}

async function post(path: string, body: object): Promise<{ header: { revision: string } }> {
  const options = { method: "POST", body: JSON.stringify(body) };
  const answer = await fetch(`http://127.0.0.1:${member.port}/v3/kv/${path}`, options);
  if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
  return (await answer.json()) as { header: { revision: string } };
}

function* listRequests(count: number): Generator<Uint8Array> {
  const everything = new Uint8Array(1);
  const writer = new ProtoWriter(64);
  encodeRangeRequest(writer, { key: everything, range_end: everything });
  const message = envelope(writer.finish());
  for (let i = 0; i < count; i++) yield message;
}
