import { expect, test } from "bun:test";
import { getCACertificates, rootCertificates } from "node:tls";
import { readTlsFiles } from "./tls-options.ts";

const cert = Buffer.from(rootCertificates[0]);
const PARTS = {
  server: { cert, warning: null },
  client: { cert },
  authorities: Buffer.from(rootCertificates[1]),
  revocations: { nextUpdateMs: 0 },
};
const read = (files) => readTlsFiles(files, (part) => PARTS[part]);

test.each([
  [{}, undefined],
  [{ clientCertAuth: false, trustedCaFile: "" }, undefined],
  [{ clientCertAuth: true }, getCACertificates("system")],
  [{ clientCertAuth: false, trustedCaFile: "ca" }, [PARTS.authorities]],
  [{ clientCertAuth: true, trustedCaFile: "ca" }, [PARTS.authorities]],
])("with %j, a certificate is required if any authority is trusted", (files, ca) => {
  const isRequired = ca !== undefined;
  expect(read(files).context).toMatchObject({
    ca,
    requestCert: isRequired,
    rejectUnauthorized: isRequired,
    allowPartialTrustChain: true,
  });
  expect(read(files).revocations).toBeNull();
  expect(read({ ...files, crlFile: "list" }).revocations).toBe(PARTS.revocations);
});
