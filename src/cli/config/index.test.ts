import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runConfig } from "./index.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-config-status-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** Returns the exit status, followed by the standard error. */
async function check(...args) {
  using _stdout = spyOn(process.stdout, "write").mockReturnValue(true);
  using stderr = spyOn(process.stderr, "write").mockReturnValue(true);
  return `${await runConfig(["check", ...args])} ${stderr.mock.calls.join("")}`;
}

test.each([
  ["ETCD_NAME=m", /^0 $/, /^0 $/],
  ["ETCD_NAMES=m", /^1 Error: unknown variable/, /^0 Warning: unknown variable/],
  ["export ETCD_NAME=m", /^1 Error: systemd ignores/, /^0 Warning: systemd ignores/],
  ["nmae: m", /^1 Error: unknown key/, /^0 Warning: unknown key/],
  ["ETCD_MEMORY_LIMIT=2048", /^1 Error: .*add a unit/, /^1 Error: .*add a unit/],
  ['DAEMON_ARGS="--client-cert-auth"', /^1 Error: .*enforced/, /^1 Error: .*enforced/],
  ["ETCD_AUDIT_LOG=/", /^1 Error: --audit-log/, /^1 Error: --audit-log/],
])("the status of a file with %s", async (line, ordinary, startOnly) => {
  const path = join(directory, "etcd.conf");
  writeFileSync(path, `${line}\n`);
  expect(await check(path)).toMatch(ordinary);
  expect(await check("--start-only", path)).toMatch(startOnly);
  expect(await check(path, "--start-only")).toMatch(startOnly);
});

test("--start-only also applies to flags, and is no flag of the member", async () => {
  expect(await check("--start-only", "--name=m")).toStartWith("0 ");
  expect(await check("--start-only")).toStartWith("0 ");
  expect(await check("--start-only", "--client-cert-auth")).toStartWith("1 Error");
});

test("the archive is checked with the variables in the file", async () => {
  const path = join(directory, "etcd.conf");
  const archive = "ETCD_ARCHIVE=azblob://backups/prod\n";
  try {
    writeFileSync(path, `${archive}export AZURE_STORAGE_ACCOUNT=backups\n`);
    expect(await check(path)).toMatch(/^1 Error: systemd ignores AZURE_STORAGE_ACCOUNT/);
    expect(await check("--start-only", path)).toStartWith("1 ");
    writeFileSync(path, `${archive}AZURE_STORAGE_ACCOUNT=backups\n`);
    expect(await check(path)).toBe("0 ");
  } finally {
    delete process.env.AZURE_STORAGE_ACCOUNT;
  }
});
