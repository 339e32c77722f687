// Certificates for the scenes of doctor-faults.test.ts. The members serve TLS beside plain HTTP on their client ports,
// so that a test can still reach them while their certificates are broken.

import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import {
  hostsExtension,
  issueCertificate,
  keyText,
  nameOf,
  newKey,
  publicKeyOf,
} from "../../../src/tls/index.ts";

const DAY_MS = 24 * 3600 * 1000;
/** Without these capabilities, the modes of files also apply to root. */
export const WITHOUT_OVERRIDE = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"];

function issue(name, use, issuer, [from, to]) {
  const key = newKey();
  const request = {
    subject: nameOf(name === "" ? { organization: "probes" } : { commonName: name }),
    use,
    hosts: use === "authority" ? null : hostsExtension(["127.0.0.1"]),
    publicKey: publicKeyOf(key),
    beginMs: Date.now() + from * DAY_MS,
    endMs: Date.now() + to * DAY_MS,
  };
  return { certificate: issueCertificate(request, issuer ?? { certificate: null, key }), key };
}

export class Authority {
  #own;

  constructor(name) {
    this.#own = issue(name, "authority", null, [-1000, 1000]);
    this.ca = this.#own.certificate.toString();
  }

  /** Returns the TLS options of a client. `days` are the start and the end of its validity, from now. */
  issue(name, days = [-1, 100]) {
    const { certificate, key } = issue(name, "both", this.#own, days);
    return { ca: this.ca, cert: certificate.toString(), key: keyText(key) };
  }
}

/** Replaces the files `ca.pem`, `cert.pem` and `key.pem` in a directory, or those of them that are given. */
export function install(directory, texts, mode = 0o600) {
  for (const [name, text] of Object.entries(texts)) {
    const path = `${directory}/${name}.pem`;
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(`${path}.new`, text, { mode });
    renameSync(`${path}.new`, path);
  }
}

export const tlsDirectory = ({ place }) => `${place.directory}/tls`;

export function urlFlags({ endpoint }) {
  return [
    `--listen-client-urls=http://${endpoint},https://${endpoint}`,
    `--advertise-client-urls=https://${endpoint}`,
  ];
}

export function certificateFlags(member) {
  const directory = tlsDirectory(member);
  return [
    `--cert-file=${directory}/cert.pem`,
    `--key-file=${directory}/key.pem`,
    `--trusted-ca-file=${directory}/ca.pem`,
    "--client-cert-auth",
  ];
}
