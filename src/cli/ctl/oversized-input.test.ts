// Input that is too large, or is no snapshot, is rejected early and with its cause.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { WAIT_MS } from "../../../test/support/limits.ts";
import { startMember } from "../../../test/support/reference-etcd.ts";
import { runControl } from "./run-control.ts";

const MIB = 1 << 20;
const directory = mkdtempSync(join(tmpdir(), "cairn-oversized-"));
let member;
let url;

beforeAll(async () => {
  member = await startMember({ kind: "cairn", flags: [`--max-request-bytes=${6 * MIB}`] });
  url = member.endpoint.includes("://") ? member.endpoint : `http://${member.endpoint}`;
});
afterAll(async () => {
  rmSync(directory, { recursive: true });
  await member.remove();
});

/** Runs `cairn ctl` with an input of that many MiB. */
async function ctl(args, inputMib = 0) {
  const result = { code: 0, output: "", readMib: 0 };
  async function* stdin() {
    while (result.readMib < inputMib) yield Buffer.alloc(MIB, 97 + result.readMib++);
  }
  const stdout = { write: (data) => (result.output += Buffer.from(data)) };
  const environment = {
    ETCDCTL_ENDPOINTS: url,
    ETCDCTL_DIAL_TIMEOUT: `${WAIT_MS}ms`,
    ETCDCTL_COMMAND_TIMEOUT: `${WAIT_MS}ms`,
  };
  const { argv0 } = process;
  process.argv0 = "cairn";
  try {
    result.code = await runControl(args, environment, { stdin: stdin(), stdout, stderr: stdout });
    return result;
  } finally {
    process.argv0 = argv0;
  }
}

test("put stops reading an endless input, and doctor shows the rejection", async () => {
  const { code, output, readMib } = await ctl(["put", "endless"], Infinity);
  expect([code, readMib]).toEqual([1, 8]);
  expect(output).toContain("the value exceeds --max-request-bytes");
  expect((await ctl(["get", "endless"])).output).toBe("");
  expect((await ctl(["doctor"])).output).toContain("the request is too large");
});

test("put stores a large value whole if the member's limit allows it", async () => {
  expect((await ctl(["put", "large"], 5)).output).toBe("OK\n");
  const value = await (await fetch(`${url}/kv/large`)).text();
  expect(value === [..."abcde"].map((letter) => letter.repeat(MIB)).join("")).toBe(true);
});

test("restore checks the pages of a file without a checksum before it uploads", async () => {
  const path = join(directory, "zeros.db");
  writeFileSync(path, Buffer.alloc(MIB));
  const { code, output } = await ctl(["restore", "--yes", `--snapshot=${path}`]);
  expect([code, output]).toEqual([1, expect.stringContaining("the file is not a valid snapshot")]);
});

test("/import names its limit and the command that has none", async () => {
  const response = await fetch(`${url}/import`, { method: "POST", body: Buffer.alloc(7 * MIB) });
  expect(response.status).toBe(413);
  expect((await response.json()).error).toContain(`${6.5 * MIB} bytes, so use "cairn ctl import"`);
});

test.each([6.25, 7])("a value of %d MiB is rejected with the limit and its flag", async (size) => {
  const response = await fetch(`${url}/kv/big`, { method: "PUT", body: Buffer.alloc(size * MIB) });
  expect(response.status).toBe(413);
  expect((await response.json()).error).toEndWith(`--max-request-bytes allows ${6 * MIB} bytes`);
});
