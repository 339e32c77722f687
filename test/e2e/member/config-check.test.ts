// Compares the verdict of `cairn config check` with a real start.

import { afterAll, expect } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkSettings } from "../../../src/cli/config/check-settings.ts";
import { long } from "../../support/marks.ts";
import { freePort, memberFlags, startMember } from "../../support/reference-etcd.ts";

const root = mkdtempSync(join(tmpdir(), "cairn-config-check-"));
afterAll(() => rmSync(root, { recursive: true }));
writeFileSync(join(root, "text"), "short");

/** Flags, and the error of both the check and the start. ROOT, DATA, CLIENT and FREE are replaced. */
const CASES = [
  ["--audit-log-methods=Put,Delete", '"Delete" is not an audited method'],
  ["--audit-log=ROOT/missing/audit", "no such file or directory"],
  ["--audit-log=ROOT", "is a directory"],
  ["--audit-log=DATA/audit --audit-log-methods=RestoreCommit", null],
  ["--log-outputs=ROOT/missing/log", "no such file or directory"],
  ["--log-outputs=DATA/logs/log --enable-log-rotation", null],
  ["--auth-token=jwt,sign-method=HS256,priv-key=ROOT/missing", "auth: invalid auth options"],
  ["--initial-cluster-state=existing", "cannot fetch cluster info from peer urls"],
  ["--auth-token=other", "auth: invalid auth options"],
  [
    "--self-managed --initial-cluster-token=own --join-secret-file=ROOT/text",
    "at least 16 characters",
  ],
  ["--archive=file://ROOT/archive --archive-key-file=ROOT/missing", "--archive-key-file"],
  ["--archive=file://ROOT/text/archive", "not a directory"],
  ["--listen-metrics-urls=unix://ROOT/text", "ROOT/text"],
  ["--listen-metrics-urls=http://127.0.0.1:CLIENT", "address already in use"],
  ["--listen-metrics-urls=unix://ROOT/missing/socket", "ROOT/missing/socket"],
  [
    "--listen-client-http-urls=https://127.0.0.1:FREE --cert-file=ROOT/text --key-file=ROOT/text",
    "PEM",
  ],
  ["--listen-metrics-urls=https://127.0.0.1:FREE --auto-tls", null],
];

for (const [given, error] of CASES) {
  long.test(`the check and the start agree on ${given}`, async () => {
    const directory = mkdtempSync(join(root, "member-"));
    const ports = { client: await freePort(), peer: await freePort() };
    const names = {
      ROOT: root,
      DATA: join(directory, "data"),
      CLIENT: ports.client,
      FREE: await freePort(),
    };
    const fill = (text) => text.replace(/ROOT|DATA|CLIENT|FREE/g, (name) => names[name]);
    const options = { kind: "cairn", flags: given.split(" ").map(fill), directory, ports };
    const { problems } = await checkSettings(memberFlags(options, ports, names.DATA), {});
    expect(readdirSync(directory)).toEqual([]);
    const failures = await startMember(options).then(
      (member) => member.remove().then(() => []),
      ({ message }) => [message.replaceAll('\\"', '"')],
    );
    const expected = error === null ? [] : [expect.stringContaining(fill(error))];
    expect({ problems, failures }).toEqual({ problems: expected, failures: expected });
  });
}
