/** Calls the Kubernetes API from inside a pod. Errors are not retried, because Kubernetes restarts a failed job. */
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { CLUSTER_SIZE_MAX } from "../../state/cluster/index.ts";
import { badArguments, ExitCode, ExitError } from "../args/index.ts";
import type { Environment } from "../output/index.ts";

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const TIMEOUT_MS = 30_000;
const CONTENT_TYPES = {
  GET: "application/json",
  POST: "application/json",
  DELETE: "application/json",
  PATCH: "application/merge-patch+json",
  APPLY: "application/apply-patch+yaml",
};

interface Metadata {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation?: number;
  readonly creationTimestamp: string;
  readonly deletionTimestamp?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

export interface Pod {
  readonly metadata: Metadata;
  readonly spec: {
    readonly nodeName?: string;
    readonly containers: readonly { readonly command?: readonly string[] }[];
    readonly volumes?: readonly {
      readonly name: string;
      readonly secret?: { readonly secretName: string };
    }[];
  };
  readonly status: {
    readonly phase: string;
    readonly conditions?: readonly {
      readonly type: string;
      readonly status: string;
      readonly message?: string;
    }[];
  };
}

export interface Secret {
  readonly metadata: Metadata;
  readonly data?: Readonly<Record<string, string>>;
}

export interface PodTemplate extends Pick<Pod, "spec"> {
  readonly metadata: Pick<Metadata, "labels">;
}

interface StatefulSet {
  readonly metadata: Metadata;
  readonly spec: {
    readonly replicas: number;
    readonly template: PodTemplate;
  };
  readonly status: { readonly observedGeneration?: number; readonly updateRevision?: string };
}

interface Resources {
  readonly configmaps: {
    readonly metadata: Metadata;
    readonly data?: Readonly<Record<string, string>>;
  };
  readonly pods: Pod;
  readonly secrets: Secret;
  readonly statefulsets: StatefulSet;
}

export class Kubernetes {
  readonly #origin: string;
  readonly #namespace: string;

  constructor(environment: Environment, namespace: string) {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = environment;
    if (!host || !port) badArguments("this command runs only in a job of the Helm chart");
    this.#origin = `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
    this.#namespace = namespace;
  }

  /** Resolves to null if the status is one of `absent`, which by default means that the object does not exist. */
  async get<Kind extends keyof Resources>(
    kind: Kind,
    name: string,
    absent: readonly number[] = [404],
  ): Promise<Resources[Kind] | null> {
    const { ok, text } = await this.#call("GET", kind, `/${name}`, undefined, absent);
    return ok ? JSON.parse(text) : null;
  }

  /** Returns the pods of a StatefulSet by their ordinals. Getting them by name needs no access to other pods. */
  pods(statefulSet: string): Promise<(Pod | null)[]> {
    const names = Array.from({ length: CLUSTER_SIZE_MAX }, (_, at) => `${statefulSet}-${at}`);
    return Promise.all(names.map((name) => this.get("pods", name)));
  }

  /**
   * Uses server-side apply, because a role cannot restrict a POST to certain names. The field manager is unique, so
   * that the request conflicts with a secret that was created concurrently instead of overwriting it.
   */
  async createSecret(name: string, fields: object): Promise<void> {
    const body = { apiVersion: "v1", kind: "Secret", ...fields };
    await this.#call("APPLY", "secrets", `/${name}?fieldManager=cairn-${randomUUID()}`, body);
  }

  /** Creates or updates a ConfigMap that belongs to the hooks. */
  async applyConfigMap(name: string, fields: object): Promise<void> {
    const body = { apiVersion: "v1", kind: "ConfigMap", ...fields };
    await this.#call("APPLY", "configmaps", `/${name}?fieldManager=cairn&force=true`, body);
  }

  /** Applies a JSON merge patch, in which null removes a field. */
  async patch(kind: keyof Resources, name: string, body: object): Promise<void> {
    await this.#call("PATCH", kind, `/${name}?fieldManager=cairn`, body);
  }

  /** Tries a merge patch without storing the result. Resolves to false if the object exists and would be invalid. */
  async allowsPatch(kind: keyof Resources, name: string, body: object): Promise<boolean> {
    return (
      (await this.#call("PATCH", kind, `/${name}?dryRun=All`, body, [404, 422])).status !== 422
    );
  }

  /** Resolves to false if the disruption budget forbids the eviction, or the pod has been replaced. */
  async evict({ metadata: { name, uid } }: Pod): Promise<boolean> {
    const body = {
      apiVersion: "policy/v1",
      kind: "Eviction",
      metadata: { name },
      deleteOptions: { preconditions: { uid } },
    };
    return (await this.#call("POST", "pods", `/${name}/eviction`, body, [404, 409, 429])).ok;
  }

  /** Resolves to false if the pod has changed since it was read, because it may have become ready. */
  async delete({ metadata: { name, uid, resourceVersion } }: Pod): Promise<boolean> {
    const body = { preconditions: { uid, resourceVersion } };
    return (await this.#call("DELETE", "pods", `/${name}`, body, [404, 409])).ok;
  }

  async #call(
    verb: keyof typeof CONTENT_TYPES,
    kind: keyof Resources,
    suffix: string,
    body: object | undefined,
    expectedErrors: readonly number[] = [],
  ): Promise<{ ok: boolean; status: number; text: string }> {
    const method = verb === "APPLY" ? "PATCH" : verb;
    const group = kind === "statefulsets" ? "apis/apps/v1" : "api/v1";
    const url = `${this.#origin}/${group}/namespaces/${this.#namespace}/${kind}${suffix}`;
    const headers = {
      // The kubelet rotates the token, so it is read for each request.
      authorization: `Bearer ${readFileSync(`${SERVICE_ACCOUNT}/token`, "utf8")}`,
      "content-type": CONTENT_TYPES[verb],
    };
    const response = await fetch(url, {
      method,
      headers,
      body: body === undefined ? null : JSON.stringify(body),
      tls: { ca: readFileSync(`${SERVICE_ACCOUNT}/ca.crt`, "utf8") },
      signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch((error: Error) => {
      throw new ExitError(
        ExitCode.error,
        `cannot reach the Kubernetes API at ${this.#origin}: ${error.message}`,
      );
    });
    const { ok, status } = response;
    const text = await response.text();
    if (ok || expectedErrors.includes(status)) return { ok, status, text };
    throw new ExitError(ExitCode.error, `${method} ${url} failed with status ${status}: ${text}`);
  }
}
