import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkSettings } from "./check-settings.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-guards-"));
afterAll(() => rmSync(directory, { recursive: true }));
mkdirSync(join(directory, "full/member/wal"), { recursive: true });
writeFileSync(join(directory, "full/member/wal/0.wal"), "");
const ARCHIVE = `archive: file://${directory}/archive`;

async function problemsOf(data, text, environment) {
  const path = join(directory, "etcd.yaml");
  writeFileSync(path, `data-dir: ${join(directory, data)}\n${text}`);
  return (await checkSettings([`--config-file=${path}`], environment)).problems;
}

test.each([
  ["ETCD_AWAIT_RESTORE", "true", ""],
  ["ETCD_INITIAL_CLUSTER_STATE", "existing", ""],
  ["ETCD_FORBID_BOOTSTRAP", "true", ""],
  ["ETCD_ARCHIVE_TAKEOVER", "false", ARCHIVE],
])("an ignored %s=%s stops only a member without data", async (name, value, text) => {
  const environment = { [name]: value };
  expect(await problemsOf("empty", text, environment)).toEqual([expect.stringContaining(name)]);
  expect(await problemsOf("full", text, environment)).toEqual([]);
});

test.each([
  [{ ETCD_INITIAL_CLUSTER_STATE: "new", ETCD_ARCHIVE_TAKEOVER: "false" }, ""],
  [{ ETCD_AWAIT_RESTORE: "true" }, "await-restore: true"],
  [{ ETCD_INITIAL_CLUSTER_STATE: "existing", ETCD_ARCHIVE_TAKEOVER: "true" }, ARCHIVE],
  [{ ETCD_ARCHIVE_TAKEOVER: "false" }, `${ARCHIVE}\narchive-takeover: false`],
])("a member without data starts although %j is ignored", async (environment, text) => {
  expect(await problemsOf("empty", text, environment)).toEqual([]);
});
