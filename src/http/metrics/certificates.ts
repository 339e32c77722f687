/** The metric for the expiry of certificates. */
import type { Expiry } from "../../api/index.ts";
import type { Family, Sample } from "../../base/metrics.ts";

const NAME = "cairn_tls_expiration_timestamp_seconds";

export interface NamedExpiry extends Expiry {
  /** Common name, if the certificate is that of a connected client. */
  readonly client?: string;
}

export function expiryFamily(expiries: () => readonly NamedExpiry[]): Family {
  return {
    name: NAME,
    kind: "gauge",
    help:
      "Unix time at which the certificates, trusted CAs and revocation lists in use expire. " +
      "The certificate of a connected client appears only near its end, with the client's name.",
    labelNames: ["side", "of", "client"],
    collect: () =>
      expiries().map(({ side, of, client, time }) => ({
        labels: client === undefined ? [side, of] : [side, of, client],
        value: time,
      })),
  };
}

/** Replaces the names of clients by "#1", "#2" and so on, because they are the names of users. */
export function withoutClientNames(family: Family): Family {
  if (family.name !== NAME) return family;
  const collect = (): Sample[] => {
    let count = 0;
    return [...family.collect()].map(({ labels, value }) => ({
      labels: labels.length > 2 ? labels.with(2, `#${++count}`) : labels,
      value,
    }));
  };
  return { ...family, collect };
}
