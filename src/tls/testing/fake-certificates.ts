/** Certificates, revocation lists and sockets as the checks after a handshake see them. Nothing is signed. */
import { EventEmitter } from "node:events";
import { der, derInteger, derObjectId, derSequence, derTime } from "../der-writer.ts";

const ALGORITHM = derSequence(derObjectId("2a8648ce3d040302"));
const integerOf = (hex) => derInteger(Buffer.from(hex, "hex"));
const nameOf = (name) =>
  derSequence(der(0x31, derSequence(derObjectId("550403"), der(0x0c, Buffer.from(name)))));

/** Without an issuer, the certificate is self-signed. */
export function fakeCertificate(name, serial, issuer?, fields = {}) {
  const issuerName = issuer?.name ?? name;
  const body = [integerOf(serial), ALGORITHM, nameOf(issuerName), derSequence(), nameOf(name)];
  const certificate = {
    name,
    raw: derSequence(derSequence(...body)),
    subject: `O=no CN=here\nCN=${name}`,
    issuer: `O=no CN=here\nCN=${issuerName}`,
    fingerprint256: `${name} ${serial}`,
    validTo: "2999-01-01",
  };
  return Object.assign(certificate, { issuerCertificate: issuer ?? certificate }, fields);
}

export function fakeRevocationList(issuerName, serials, { nextUpdate, hasVersion = true } = {}) {
  const entries = serials.map((serial) => derSequence(integerOf(serial), derTime(0)));
  const fields = [
    hasVersion && integerOf("01"),
    ALGORITHM,
    nameOf(issuerName),
    derTime(0),
    nextUpdate,
    entries.length > 0 && derSequence(...entries),
    hasVersion && der(0xa0, derSequence(derSequence(derObjectId("551d14")))),
  ];
  return derSequence(derSequence(...fields.filter(Boolean)), ALGORITHM);
}

export function fakeSocket(certificate, fields = {}) {
  const socket = {
    authorized: true,
    getPeerX509Certificate: () => certificate,
    getPeerCertificate: () => certificate,
    isSessionReused: () => false,
  };
  return Object.assign(new EventEmitter(), socket, fields);
}
