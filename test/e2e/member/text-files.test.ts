// Every file that users write is UTF-8. Another encoding gets an error that names the file.

import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { runProgram } from "../../support/run-program.ts";
import { newDirectory, removeServerDirectories } from "../../support/server-process.ts";

afterAll(removeServerDirectories);

const PEM = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
const HTTPS = "--listen-client-urls=https://127.0.0.1:0 --advertise-client-urls=https://a:1";
const MANAGED =
  "--self-managed --initial-cluster=default=http://localhost:2380 --initial-cluster-token=a";

test.concurrent.each([
  ["config check FILE", "name: a\n"],
  ["config check FILE", "ETCD_NAME=a\n"],
  ["config check --config-file=FILE", "name: a\n"],
  [`config check ${MANAGED} --join-secret-file=FILE`, "0123456789abcdef\n"],
  ["config check --archive=file://FILE.archive --archive-key-file=FILE", `${"A".repeat(43)}=\n`],
  [`config check ${HTTPS} --cert-file=FILE --key-file=FILE`, PEM],
  ["config check --auth-token=jwt,sign-method=RS256,priv-key=FILE", PEM],
  ["ctl get a --cacert=FILE --endpoints=https://127.0.0.1:1", PEM],
  ["cert show FILE", PEM],
])("%s rejects UTF-16 (%j)", async (line, text) => {
  const path = join(newDirectory(), "saved");
  writeFileSync(path, `\ufeff${text}`, "utf16le");
  const [role, ...words] = line.split(" ").map((word) => word.replace("FILE", path));
  const { code, stderr } = await runProgram({
    cmd: [...cairnCommand(role), ...words],
    limitMs: WAIT_MS,
  });
  expect(stderr).toContain(`${path}: the file is not text in UTF-8; save it as UTF-8`);
  expect(code).not.toBe(0);
});
