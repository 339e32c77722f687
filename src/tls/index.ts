export { commonNameOf, maySignHandshakes } from "./certificate-fields.ts";
export { CertificateReload } from "./certificate-reload.ts";
export { cipherList } from "./cipher-suites.ts";
export { clientAddressProblem } from "./client-address.ts";
export { type ClientFiles, readClientFiles } from "./client-files.ts";
export { clientIdentity } from "./client-identity.ts";
export type { DialingTls } from "./client-material.ts";
export { dialingTls } from "./client-material.ts";
export { isShortLived } from "./connected-clients.ts";
export type { HandshakeError } from "./handshake-error.ts";
export { handshakeErrorText, NO_CERTIFICATE, NOT_TLS } from "./handshake-error.ts";
export {
  type CertificateUse,
  hostsExtension,
  type Issuer,
  issueCertificate,
  keyText,
  nameOf,
  newKey,
  publicKeyOf,
  useOf,
} from "./issue-certificate.ts";
export { certificatesOf } from "./key-pair.ts";
export { memberCertificateProblem } from "./member-certificate.ts";
export { writeNewFile } from "./new-file.ts";
export { OpenCertificates } from "./open-certificates.ts";
export { presentedName } from "./presented-name.ts";
export { reissueCertificate } from "./reissue-certificate.ts";
export { selfSignedFiles } from "./self-signed.ts";
export type { TlsFiles } from "./tls-files.ts";
export { TlsConfigError } from "./tls-files.ts";
export { readTlsMaterial } from "./tls-options.ts";
export { presentedChain, signatureProblem, verifiedChain } from "./verified-chain.ts";
