/** Rejects a peer certificate with which replaced members and running ones would not accept each other. */
import { X509Certificate } from "node:crypto";
import type { Pod, Secret } from "./kubernetes.ts";
import { flagOf, isReady } from "./member-pods.ts";
import { type Hook, type Peer, rejection } from "./release.ts";

const PAUSE =
  "upgrade with paused=true, and make the change in the upgrade that resumes the cluster";

export async function checkPeerTrust(hook: Hook, members: readonly Pod[]): Promise<void> {
  const { peer, paused, size } = hook.release;
  if (peer === undefined) return;
  for (const pod of members) checkName(pod, peer);
  if (paused || size === 1) return;
  // A member that is down does not count, because the upgrade may be what repairs its certificate.
  for (const pod of members.filter(isReady)) await checkAuthority(hook, pod, peer);
}

/** Members load a new certificate at once, and would then reject each other if its name has changed. */
function checkName(pod: Pod, { commonName, source }: Peer): void {
  const names = flagOf(pod, "peer-cert-allowed-cn")?.split(",");
  if (names === undefined || names.includes(commonName)) return;
  const advice = {
    helm: "To change the name,",
    certManager:
      "If the release comes from chart 0.3.0, set tls.certManager.keepCommonNames=true. Otherwise,",
    existing:
      "Use a certificate with that name, and set tls.existing.peerCommonName to it. Otherwise,",
  }[source];
  throw rejection(
    `${pod.metadata.name} accepts only peers with the common name ${names.join()}, not ${commonName}. ` +
      `${advice} ${PAUSE}.`,
  );
}

async function checkAuthority({ release, kubernetes }: Hook, pod: Pod, peer: Peer): Promise<void> {
  const mounted = pod.spec.volumes?.find(({ name }) => name === "peer-tls")?.secret?.secretName;
  // The role lacks a secret that the chart could not look up, as under Argo CD or in a rollback. The release is leaving
  // that secret unchanged, so at worst the rollout stops at the first member, and the others keep their quorum.
  const current =
    mounted === undefined ? null : await kubernetes.get("secrets", mounted, [403, 404]);
  if (current === null) return;
  // The hooks issue the certificate later, so their CA stands for it.
  const name = peer.source === "helm" ? `${release.name}-ca` : peer.secret;
  const wanted = await kubernetes.get("secrets", name);
  const issuer = wanted?.metadata.annotations?.["cert-manager.io/issuer-name"];
  const isKnown = wanted !== null && (peer.source !== "certManager" || issuer === peer.issuer);
  if (isKnown && (name === mounted || (trusts(current, wanted) && trusts(wanted, current)))) return;
  const advice = {
    helm: `The chart's CA in the secret ${name} is missing or is another one. To change the CA,`,
    certManager: `The CA of the issuer ${peer.issuer} is unknown in advance. To change the issuer,`,
    existing: `The secret ${name} must exist, and ca.crt in both secrets must include both CAs. Otherwise,`,
  }[peer.source];
  throw rejection(
    `${pod.metadata.name} uses the secret ${mounted}, and it and the replaced members may not trust each other. ` +
      `${advice} ${PAUSE}.`,
  );
}

/** Whether a CA in one secret has signed the certificate of another, or one of its intermediate certificates. */
function trusts(verifier: Secret, subject: Secret): boolean {
  const authorities = certificatesOf(verifier.data?.["ca.crt"] ?? verifier.data?.["tls.crt"]);
  return certificatesOf(subject.data?.["tls.crt"]).some((each) =>
    authorities.some((ca) => each.raw.equals(ca.raw) || each.verify(ca.publicKey)),
  );
}

function certificatesOf(base64 = ""): X509Certificate[] {
  const blocks = atob(base64).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  return (blocks ?? []).map((block) => new X509Certificate(block));
}
