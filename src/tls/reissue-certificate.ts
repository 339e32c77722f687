/** Signs an existing certificate again. Every field that the caller does not change is copied byte for byte. */
import type { X509Certificate } from "node:crypto";
import {
  EXTENSION,
  encodedFieldsOf,
  extensionsOf,
  maySignHandshakes,
  subjectOf,
} from "./certificate-fields.ts";
import { derValueAt } from "./der.ts";
import { derSequence, derTime } from "./der-writer.ts";
import {
  authorityKeyIdExtension,
  defaultAlgorithm,
  extensionsField,
  type Issuer,
  newSerial,
  signCertificate,
  signingUsageExtension,
} from "./issue-certificate.ts";

export interface Reissue {
  readonly beginMs: number;
  readonly endMs: number;
  readonly hasNewSerial: boolean;
  /** Whether the signer is another CA than the one that issued the certificate. */
  readonly hasNewIssuer: boolean;
  /** Adds the key usage digitalSignature, and replaces a signature algorithm that cannot be kept. */
  readonly repairs: boolean;
}

/** Hash functions of the signature algorithms that can be kept, by their encoding in hex. Ed25519 has none. */
const HASHES = new Map<string, string | null>([
  ["300a06082a8648ce3d040302", "sha256"],
  ["300a06082a8648ce3d040303", "sha384"],
  ["300a06082a8648ce3d040304", "sha512"],
  ["300d06092a864886f70d01010b0500", "sha256"],
  ["300d06092a864886f70d01010c0500", "sha384"],
  ["300d06092a864886f70d01010d0500", "sha512"],
  ["300506032b6570", null],
]);
const EXTENSIONS = 0xa3;
const DIGITAL_SIGNATURE = 0x80;

/** Returns null if the signature algorithm would have to change, although the caller has not asked for that. */
export function reissueCertificate(
  old: X509Certificate,
  issuer: Issuer & { readonly certificate: X509Certificate },
  changes: Reissue,
): X509Certificate | null {
  const { version, fields } = encodedFieldsOf(old);
  const [serial, oldAlgorithm, issuerName, , ...rest] = fields;
  const hash = changes.hasNewIssuer ? undefined : HASHES.get(oldAlgorithm!.toString("hex"));
  if (hash === undefined && !changes.hasNewIssuer && !changes.repairs) return null;
  const algorithm =
    hash === undefined ? defaultAlgorithm(issuer.key) : { der: oldAlgorithm!, hash };
  const extensions = extensionsOf(old).map(({ id, der, value }) => {
    if (id === EXTENSION.authorityKeyId && changes.hasNewIssuer) {
      return authorityKeyIdExtension(issuer);
    }
    const lacksUsage = id === EXTENSION.keyUsage && !old.ca && !maySignHandshakes(old);
    return changes.repairs && lacksUsage ? withDigitalSignature(der, value) : der;
  });
  const body = derSequence(
    version,
    changes.hasNewSerial ? newSerial() : serial!,
    algorithm.der,
    changes.hasNewIssuer ? subjectOf(issuer.certificate) : issuerName!,
    derSequence(derTime(changes.beginMs), derTime(changes.endMs)),
    ...rest.map((field) => (field[0] === EXTENSIONS ? extensionsField(extensions) : field)),
  );
  return signCertificate(body, algorithm, issuer.key);
}

/** Returns the key usage extension with one more usage. Its `value` is a bit string at the end of the extension. */
function withDigitalSignature(extension: Buffer, value: Buffer): Buffer {
  const { begin, end } = derValueAt(value, 0);
  if (end - begin < 2) return signingUsageExtension();
  const copy = Buffer.from(extension);
  // The first byte of a bit string is the number of unused bits.
  copy[copy.length - value.length + begin + 1]! |= DIGITAL_SIGNATURE;
  return copy;
}
