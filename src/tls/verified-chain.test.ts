import { expect, test } from "bun:test";
import { parseRevocationList } from "./revocation-list.ts";
import { fakeCertificate, fakeRevocationList, fakeSocket } from "./testing/fake-certificates.ts";
import { certificateProblem, serverRevocationProblem, verifiedChain } from "./verified-chain.ts";

const revoking = (issuer, serial) => parseRevocationList(fakeRevocationList(issuer, [serial]));
const revoked = (serial) => `transport: certificate serial ${serial} revoked`;

function newChain() {
  const root = fakeCertificate("root", "03");
  const middle = fakeCertificate("middle", "02", root);
  return [fakeCertificate("leaf", "01", middle), middle, root];
}

test("every certificate below the root can be revoked, and so can one that is trusted by itself", () => {
  const [leaf, , root] = newChain();
  const check = (certificate) =>
    ["01", "02", "03"].map((serial) =>
      certificateProblem(fakeSocket(certificate), {}, revoking("any", serial)),
    );
  expect(check(leaf)).toEqual([revoked("01"), revoked("02"), null]);
  expect(check(root)).toEqual([null, null, revoked("03")]);
});

test("an unverified chain is empty, and a circular one is cut", () => {
  const [leaf, middle] = newChain();
  expect(verifiedChain(fakeSocket(leaf, { authorized: false }))).toEqual([]);
  middle.issuerCertificate = leaf;
  expect(verifiedChain(fakeSocket(leaf)).length).toBe(100);
});

test.each([
  ["sha1WithRSAEncryption", "SHA1-RSA"],
  ["sha1WithRSA", "SHA1-RSA"],
  ["ecdsa-with-SHA1", "ECDSA-SHA1"],
  ["md5WithRSAEncryption", "MD5-RSA"],
])("a signature with %s is rejected, except on the root", (algorithm, name) => {
  const check = (at, issuerFields) => {
    const chain = newChain();
    chain[at].signatureAlgorithm = algorithm;
    Object.assign(chain[1], issuerFields);
    return certificateProblem(fakeSocket(chain[0]), {}, null);
  };
  const errorFor = (issuer) =>
    "tls: failed to verify certificate: x509: certificate signed by unknown authority " +
    `(possibly because of "x509: cannot verify signature: insecure algorithm ${name}" ` +
    `while trying to verify candidate authority certificate "${issuer}")`;
  expect([check(0), check(1), check(2)]).toEqual([errorFor("middle"), errorFor("root"), null]);
  expect(check(0, { subject: "O=nameless" })).toBe(errorFor(""));
});

test("a separate server certificate is revoked only by the list of its own issuer", () => {
  const [leaf] = newChain();
  const server = Object.assign(newChain()[0], { keyUsage: ["1.3.6.1.5.5.7.3.1"] });
  const check = (chain, files, requestCert = true) =>
    [revoking("middle", "01"), revoking("other", "01"), null].map((revocations) =>
      serverRevocationProblem(chain, files, { revocations, context: { requestCert } }),
    );
  expect(check([leaf], {})).toEqual([revoked("01"), revoked("01"), null]);
  expect(check([leaf], { clientCertFile: "client.crt" })).toEqual([revoked("01"), null, null]);
  expect(check([server], {})).toEqual([revoked("01"), null, null]);
  expect(check([leaf], {}, false)).toEqual([null, null, null]);
  expect(check([], {})).toEqual([null, null, null]);
});
