/** Generates the secrets of a release. They are not in the manifests, so rendering the chart never changes them. */
import { createHash, createPrivateKey, randomBytes, X509Certificate } from "node:crypto";
import {
  type CertificateUse,
  hostsExtension,
  issueCertificate,
  keyText,
  nameOf,
  newKey,
  publicKeyOf,
} from "../../tls/index.ts";
import { ExitCode, ExitError } from "../args/index.ts";
import type { Pod, Secret } from "./kubernetes.ts";
import { type Certificate, CLUSTER_LABEL, type Hook } from "./release.ts";

const HOUR_MS = 3_600_000;
const VALIDITY_MS = 3650 * 24 * HOUR_MS;
const TLS = "kubernetes.io/tls";
const DNS_NAMES = "cairn/dns-names";
/** UIDs of the pods that were started before a secret changed, and that read it only when they start. */
const STALE_PODS = "cairn/stale-pods";

type Data = Readonly<Record<string, string>>;

/** Creates the secrets that are missing. */
export async function createSecrets(hook: Hook): Promise<void> {
  const { name, certificates, joinSecret, digestSecret } = hook.release;
  if (digestSecret !== undefined) await ensure(hook, digestSecret, "Opaque", {});
  if (joinSecret !== undefined) {
    const fresh = { secret: btoa(randomBytes(32).toString("hex")) };
    await ensure(hook, joinSecret, "Opaque", fresh);
  }
  if (certificates.length === 0) return;
  const fresh = newPair(hook, `${name}-ca`, "authority", [], null);
  const authority = await ensure(hook, `${name}-ca`, TLS, fresh);
  for (const each of certificates) {
    await ensure(hook, each.secret, TLS, issue(hook, each, authority), annotationsOf(each));
  }
}

/** Issues a certificate again if its DNS names or the CA have changed. The members load it without a restart. */
export async function updateCertificates(hook: Hook): Promise<void> {
  const { release, kubernetes } = hook;
  for (const each of release.certificates) {
    const authority = (await read(hook, `${release.name}-ca`)).data!;
    const { data, metadata } = await read(hook, each.secret);
    const annotations = annotationsOf(each);
    const hasNames = (metadata.annotations?.[DNS_NAMES] ?? "") === annotations[DNS_NAMES];
    if (hasNames && data?.["ca.crt"] === authority["tls.crt"]) continue;
    const patch = { metadata: { annotations }, data: issue(hook, each, authority) };
    await kubernetes.patch("secrets", each.secret, patch);
    hook.log(`issued a new certificate in the secret ${each.secret}`);
  }
}

/** Makes the pods stale if the root password has changed, because `etcdctl` in them has it in a variable. */
export async function recordPassword(hook: Hook): Promise<void> {
  const { release, kubernetes } = hook;
  if (release.digestSecret === undefined) return;
  const digest = createHash("sha256").update(hook.rootPassword).digest("base64");
  const previous = (await read(hook, release.digestSecret)).data?.digest;
  if (previous === digest) return;
  const pods = previous === undefined ? [] : await kubernetes.pods(release.name);
  await kubernetes.patch("secrets", release.digestSecret, {
    metadata: markStale(pods),
    data: { digest },
  });
}

/** Returns the UIDs of the pods that must restart to get the root password. */
export async function stalePods(hook: Hook): Promise<string[]> {
  const { digestSecret } = hook.release;
  if (digestSecret === undefined) return [];
  const { metadata } = await read(hook, digestSecret);
  return metadata.annotations?.[STALE_PODS]?.match(/[^,]+/g) ?? [];
}

function markStale(pods: readonly (Pod | null)[]): { annotations: Data } {
  return { annotations: { [STALE_PODS]: pods.flatMap((pod) => pod?.metadata.uid ?? []).join() } };
}

async function read({ kubernetes }: Hook, name: string): Promise<Secret> {
  const secret = await kubernetes.get("secrets", name);
  if (secret === null)
    throw new ExitError(
      ExitCode.error,
      `the secret ${name} is missing; upgrade again to create it`,
    );
  return secret;
}

/** Creates a secret unless it exists, and returns the data that it has afterwards. */
async function ensure(
  { release, kubernetes, log }: Hook,
  name: string,
  type: string,
  data: Data,
  annotations: Data = {},
): Promise<Data> {
  const existing = await kubernetes.get("secrets", name);
  if (existing !== null) return existing.data ?? {};
  const metadata = { name, labels: { [CLUSTER_LABEL]: release.name }, annotations };
  await kubernetes.createSecret(name, { metadata, type, data });
  log(`created the secret ${name}`);
  return data;
}

function annotationsOf({ dnsNames }: Certificate): Data {
  return { [DNS_NAMES]: dnsNames.join() };
}

function issue(hook: Hook, certificate: Certificate, authority: Data): Data {
  const { commonName, usages, dnsNames, ipAddresses } = certificate;
  const use = usages.includes("server auth") ? "both" : "client";
  const pair = newPair(hook, commonName, use, [...dnsNames, ...ipAddresses], authority);
  return { ...pair, "ca.crt": authority["tls.crt"]! };
}

/** Returns a new key with its certificate, which is self-signed if there is no authority. */
function newPair(
  { clock }: Hook,
  commonName: string,
  use: CertificateUse,
  hosts: readonly string[],
  authority: Data | null,
): Data {
  const key = newKey();
  const request = {
    subject: nameOf({ commonName }),
    use,
    hosts: hostsExtension(hosts),
    publicKey: publicKeyOf(key),
    // The clocks of other nodes may be behind.
    beginMs: clock.wallMs() - HOUR_MS,
    endMs: clock.wallMs() + VALIDITY_MS,
  };
  const certificate = issueCertificate(request, {
    certificate: authority && new X509Certificate(atob(authority["tls.crt"] ?? "")),
    key: authority === null ? key : createPrivateKey(atob(authority["tls.key"] ?? "")),
  });
  return { "tls.crt": btoa(certificate.toString()), "tls.key": btoa(keyText(key)) };
}
