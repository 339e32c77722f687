import { expect, test } from "bun:test";
import { TLSSocket } from "node:tls";
import { useOf } from "./issue-certificate.ts";
import { memberCertificateProblem } from "./member-certificate.ts";

const SERVER = "1.3.6.1.5.5.7.3.1";
const CLIENT = "1.3.6.1.5.5.7.3.2";

const socketWith = (certificate) =>
  Object.create(TLSSocket.prototype, { getPeerX509Certificate: { value: () => certificate } });

test.each([
  [{ keyUsage: [CLIENT] }, "client"],
  [{ keyUsage: [SERVER] }, "server"],
  [{ keyUsage: [CLIENT, SERVER] }, "both"],
  [{}, "both"],
  [{ ca: true }, "authority"],
])("a peer with %j is rejected only if that is a client's certificate", (certificate, use) => {
  expect(useOf(certificate)).toBe(use);
  const socket = socketWith(certificate);
  const error = expect.stringMatching(/only for client .* for server .* --peer-client-cert-file$/);
  for (const files of [{}, { clientCertFile: "" }]) {
    expect(memberCertificateProblem(socket, files)).toEqual(use === "client" ? error : null);
  }
  expect(memberCertificateProblem(socket, { clientCertFile: "client.crt" })).toBeNull();
});

test("a connection without TLS or without a certificate is left to the other checks", () => {
  expect(memberCertificateProblem({}, {})).toBeNull();
  expect(memberCertificateProblem(socketWith(undefined), {})).toBeNull();
});
