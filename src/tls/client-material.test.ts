import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLogger } from "../io/index.ts";
import { clientOptionsOf, dialingTls, outgoingProblem } from "./client-material.ts";
import { parseRevocationList } from "./revocation-list.ts";
import { selfSignedFiles } from "./self-signed.ts";
import { fakeCertificate, fakeRevocationList, fakeSocket } from "./testing/fake-certificates.ts";

const socket = fakeSocket(fakeCertificate("member", "07", fakeCertificate("ca", "01")));

test.each([undefined, false, true])(
  "a dialed member is verified unless skipVerify is true: %p",
  (skipVerify) => {
    const material = {
      context: { ca: ["ca"], cert: "server" },
      identity: { cert: "own", key: "key" },
    };
    expect(clientOptionsOf(material, { skipVerify })).toEqual({
      ca: ["ca"],
      cert: "own",
      key: "key",
      requestCert: true,
      rejectUnauthorized: !skipVerify,
    });
  },
);

test("a dialed member is rejected if its certificate is revoked", () => {
  const errors = ["07", "08"].map((serial) => {
    const revocations = parseRevocationList(fakeRevocationList("ca", [serial]));
    return outgoingProblem(socket, {}, { revocations, context: { requestCert: true } });
  });
  expect(errors).toEqual([expect.stringContaining("revoked"), null]);
});

test("a dialed member is rejected if its name is not allowed", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-dialing-"));
  try {
    const files = selfSignedFiles(directory, ["localhost"], 1, { wallMs: Date.now }, silentLogger);
    const tls = dialingTls({
      ...files,
      trustedCaFile: files.certFile,
      allowedCommonNames: ["other"],
    });
    expect(tls.clientOptions().rejectUnauthorized).toBe(true);
    expect(tls.admitOutgoing(socket)).toBe("client certificate authentication failed");
  } finally {
    rmSync(directory, { recursive: true });
  }
});
