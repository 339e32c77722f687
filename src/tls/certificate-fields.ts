/** Reads fields of a certificate that the runtime does not provide. */
import type { X509Certificate } from "node:crypto";
import { type DerValue, derChildren, derIntegerHex, derValueAt } from "./der.ts";

const VERSION = 0xa0;
const EXTENSIONS = 0xa3;
const OCTET_STRING = 0x04;
const DIGITAL_SIGNATURE = 0x80;
const T61_STRING = 0x14;
const BMP_STRING = 0x1e;
/** Id of the attribute "common name" in hex. */
const COMMON_NAME = "550403";

/** Ids of extensions in hex. */
export const EXTENSION = {
  subjectKeyId: "551d0e",
  keyUsage: "551d0f",
  subjectNames: "551d11",
  basicConstraints: "551d13",
  authorityKeyId: "551d23",
  extendedKeyUsage: "551d25",
} as const;

export interface CertificateExtension {
  /** Id as in EXTENSION. */
  readonly id: string;
  /** Whole extension. */
  readonly der: Buffer;
  /** Content of the extension. */
  readonly value: Buffer;
}

/** Returns the serial number in lower-case hex. */
export function serialOf(certificate: X509Certificate): string {
  return derIntegerHex(certificate.raw, fieldsOf(certificate.raw)[0]!);
}

/** Returns the encoded name of the owner. */
export function subjectOf(certificate: X509Certificate): Buffer {
  return encodedFieldsOf(certificate).fields[4]!;
}

/** Returns the encoded name of the issuer. */
export function issuerNameOf(certificate: X509Certificate): Buffer {
  return encodedFieldsOf(certificate).fields[2]!;
}

/** Returns the last common name of the owner, like Go's library, or "". */
export function commonNameOf(certificate: X509Certificate): string {
  const { raw } = certificate;
  let name = "";
  for (const set of derChildren(raw, fieldsOf(raw)[4]!)) {
    for (const attribute of derChildren(raw, set)) {
      const [id, value] = derChildren(raw, attribute);
      if (raw.toString("hex", id!.begin, id!.end) !== COMMON_NAME) continue;
      const bytes = raw.subarray(value!.begin, value!.end);
      name =
        value!.tag === BMP_STRING
          ? Buffer.from(bytes).swap16().toString("utf16le")
          : bytes.toString(value!.tag === T61_STRING ? "latin1" : "utf8");
    }
  }
  return name;
}

export function extensionsOf(certificate: X509Certificate): CertificateExtension[] {
  const { raw } = certificate;
  const extensions = fieldsOf(raw).find(({ tag }) => tag === EXTENSIONS);
  if (extensions === undefined) return [];
  let begin = derValueAt(raw, extensions.begin).begin;
  return derChildren(raw, derValueAt(raw, extensions.begin)).map((extension) => {
    const [name, ...rest] = derChildren(raw, extension);
    const value = rest.find(({ tag }) => tag === OCTET_STRING)!;
    const der = raw.subarray(begin, extension.end);
    begin = extension.end;
    return {
      id: raw.toString("hex", name!.begin, name!.end),
      der,
      value: raw.subarray(value.begin, value.end),
    };
  });
}

/**
 * Returns whether the key may sign handshakes. A certificate without key usage allows everything.
 * One with usages must have digitalSignature.
 */
export function maySignHandshakes(certificate: X509Certificate): boolean {
  const usage = extensionsOf(certificate).find(({ id }) => id === EXTENSION.keyUsage);
  if (usage === undefined) return true;
  const bits = derValueAt(usage.value, 0);
  // The first byte is the number of unused bits in the last one.
  return bits.end - bits.begin > 1 && (usage.value[bits.begin + 1]! & DIGITAL_SIGNATURE) !== 0;
}

/** Returns the encoded fields in the order of `fieldsOf`, and the version, which is empty in version 1. */
export function encodedFieldsOf({ raw }: X509Certificate): { version: Buffer; fields: Buffer[] } {
  const body = derValueAt(raw, derValueAt(raw, 0).begin);
  const fields = derChildren(raw, body).map(({ end }, i, all) =>
    raw.subarray(all[i - 1]?.end ?? body.begin, end),
  );
  return { version: fields[0]![0] === VERSION ? fields.shift()! : Buffer.alloc(0), fields };
}

/**
 * Returns the fields: serial number, signature algorithm, issuer, validity, subject, public key,
 * and optional ones.
 */
function fieldsOf(raw: Uint8Array): DerValue[] {
  const fields = derChildren(raw, derValueAt(raw, derValueAt(raw, 0).begin));
  return fields[0]!.tag === VERSION ? fields.slice(1) : fields;
}
