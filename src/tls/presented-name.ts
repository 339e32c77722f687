import { X509Certificate } from "node:crypto";
import { commonNameOf } from "./certificate-fields.ts";

const FIRST_CERTIFICATE = /(?<=^\uFEFF?)-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END .+/m;

/** Returns the common name of the certificate that a client with these PEM texts presents, or "". */
export function presentedName(cert: string | undefined, key: string | undefined): string {
  const block = cert && key ? FIRST_CERTIFICATE.exec(cert)?.[0] : undefined;
  try {
    return block === undefined ? "" : commonNameOf(new X509Certificate(block));
  } catch {
    return "";
  }
}
