// Tests `endpoint status` for a member whose certificate expires soon. This etcdctl reports it; the
// output of the real one does not change.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { CertificateDirectory, makeAuthority } from "../../../test/support/certificates.ts";
import { TEST_MS } from "../../../test/support/limits.ts";
import { needs } from "../../../test/support/marks.ts";
import { type Member, startMember } from "../../../test/support/reference-etcd.ts";
import { runOurs, runReference } from "./testing/reference-program.ts";

const DAY_MS = 24 * 3600 * 1000;

needs("etcd").describe("certificates in endpoint status", () => {
  const files = new CertificateDirectory();
  const notAfter = new Date(Math.floor(Date.now() / 1000) * 1000 + 20.5 * DAY_MS);
  const date = notAfter.toISOString().replace(".000Z", "Z");
  let member: Member;
  let trust: string;

  beforeAll(async () => {
    const authority = await makeAuthority();
    const { cert, key } = await authority.issue("server", { notAfter });
    trust = `--cacert=${files.write("ca.pem", authority.cert)}`;
    const pair = [files.write("server.pem", cert), files.write("server.key", key)];
    member = await startMember({
      kind: "cairn",
      tls: { ca: authority.cert, cert, key },
      flags: ["--cert-file", pair[0]!, "--key-file", pair[1]!],
    });
  }, TEST_MS);

  afterAll(async () => {
    await member?.remove();
    files.remove();
  });

  const status = (format: string) => {
    const args = [
      `--endpoints=${member.url}`,
      trust,
      "endpoint",
      "status",
      `--write-out=${format}`,
    ];
    return Promise.all([runOurs({ args }, ""), runReference({ args }, "")]);
  };

  const warning = `https://127.0.0.1:PORT: certificate for clients: expires in 20 days (${date})\n`;

  test.each(["simple", "table"])(
    "%s: the same columns, and a warning beside them",
    async (format) => {
      const [ours, theirs] = await status(format);
      expect([theirs!.code, theirs!.stderr]).toEqual([0, ""]);
      expect(ours).toEqual({ ...theirs!, stderr: warning });
    },
  );

  test("json and fields: the date is one more field", async () => {
    const [ours, theirs] = (await status("json")).map(({ stdout }) => stdout);
    const time = notAfter.getTime() / 1000;
    const expiries = `,"expiries":[{"side":"client","of":"certificate","time":${time}}]`;
    expect(ours).toContain(expiries);
    // The real etcdctl 3.5 ignores fields that it does not know.
    expect(theirs).toMatch(/"dbSizeInUse":SIZE\}\}\]\n$/);
    const [fields, plain] = (await status("fields")).map(({ stdout }) => stdout);
    const line = `"certificate for clients" : "${date}"\n`;
    expect(fields).toContain(line);
    expect(fields!.replace(line, "")).toBe(plain!);
  });
});
