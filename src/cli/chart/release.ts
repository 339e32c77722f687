/** Describes the release that a hook works on. `templates/hooks.yaml` renders it as JSON. */
import * as z from "zod/mini";
import type { Clock } from "../../io/index.ts";
import { ExitCode, ExitError } from "../args/index.ts";
import type { Kubernetes, Pod } from "./kubernetes.ts";

/** Label that tells apart the clusters of one Helm release. Its value is the name of the StatefulSet. */
export const CLUSTER_LABEL = "cairn/cluster";

const CERTIFICATE = z.object({
  secret: z.string(),
  commonName: z.string(),
  dnsNames: z.array(z.string()),
  ipAddresses: z.array(z.string()),
  usages: z.array(z.string()),
});

const PEER = z.object({
  source: z.enum(["helm", "certManager", "existing"]),
  secret: z.string(),
  commonName: z.string(),
  /** Name of the issuer. It matters only if the source is cert-manager. */
  issuer: z.string(),
});

export const RELEASE = z.object({
  name: z.string(),
  namespace: z.string(),
  /** Domain in which each pod has its host name. */
  domain: z.string(),
  paused: z.boolean(),
  hasVolumes: z.boolean(),
  /** The claim templates of the StatefulSet. */
  claims: z.array(z.unknown()),
  dataDirectory: z.string(),
  /** The certificates that the hooks issue. It is empty if they come from elsewhere. */
  certificates: z.array(CERTIFICATE),
  /** The certificate that members present to each other. */
  peer: z.optional(PEER),
  /** Name of the secret that admits members which have no peer certificate. */
  joinSecret: z.optional(z.string()),
  /** Name of the secret with a digest of the root password, by which the hooks notice a change. */
  digestSecret: z.optional(z.string()),
  /** The user named in the chart's client certificate. It is absent if authentication is not wanted. */
  administrator: z.optional(z.string()),
});

export type Certificate = z.infer<typeof CERTIFICATE>;
export type Peer = z.infer<typeof PEER>;
export type Release = z.infer<typeof RELEASE> & { readonly size: number };

export interface Hook {
  readonly release: Release;
  readonly kubernetes: Kubernetes;
  readonly clock: Clock;
  readonly rootPassword: string;
  log(line: string): void;
  /** Returns a page from the metrics port of a member, or an empty string if it does not respond. */
  page(pod: Pod, path: string): Promise<string>;
  /** Runs a command of `cairn ctl`, and rejects if it fails. */
  ctl(...words: string[]): Promise<void>;
}

/** Returns an error that fails the job at once. Kubernetes retries a job after any other error. */
export function rejection(message: string): ExitError {
  return new ExitError(ExitCode.invalidInput, message);
}
