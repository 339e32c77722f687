// Renders the chart with random values. Each combination is either rejected with a reason, or accepted by a real API
// server that enforces the restricted Pod Security level.

import { expect, test } from "bun:test";
import { parseArguments } from "../../../src/cli/member/parse-arguments.ts";
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { ConfigProblem } from "../../../src/member/settings/config-problem.ts";
import { API_SERVER } from "../../conformance/kubernetes/api-server.ts";
import { startControlPlane } from "../../conformance/kubernetes/control-plane.ts";
import { long, needs } from "../../support/marks.ts";
import { find, render } from "./render.ts";

const ARCHIVE = { "archive.url": "s3://bucket/prefix?region=eu-west-1" };
const MANAGER = { "tls.source": "certManager" };
const CLAIM = { name: "extra", persistentVolumeClaim: { claimName: "shared" } };
const MOUNTED = {
  extraVolumes: [CLAIM],
  extraVolumeMounts: [{ name: "extra", mountPath: "/extra" }],
};
const SPREAD = { topologyKey: "rack", maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" };
const each = (path, ...values) => values.map((value) => ({ [path]: value }));

/** Settings that are valid on their own. Several of them are words that YAML does not read as strings. */
const SETTINGS = [
  ...each("size", 1, 5),
  ...each("paused", true),
  ...each("openshift", true),
  ...each("fullnameOverride", "a".repeat(49), "null", "y"),
  ...each("clusterDomain", "corp.example"),
  ...each("clusterToken", "1", "a: b"),
  ...each("image.tag", "1.0", `v1@sha256:${"0".repeat(64)}`),
  ...each("global.imageRegistry", "mirror.example"),
  ...each("global.imagePullSecrets", ["a", { name: "b" }]),
  ...each("imagePullSecrets", [{ name: "1" }]),
  ...each("quota", "512Mi", "4Gi"),
  ...each("compactionRetention", 0, "90m"),
  ...each("resources.requests.memory", "1Gi", 1e9),
  ...each("resources.requests.cpu", 2, 0.5),
  ...each("resources.limits", { cpu: "500m" }, { memory: "512Mi" }, { "example.com/card": 1 }),
  ...each("persistence.size", "4Gi", "1Ti"),
  ...each("persistence.storageClass", "true"),
  ...each("tls.clients", false),
  ...each("tls.peers", false),
  ...each("tls.requireClientCertificate", false),
  ...each("auth.rootPassword", "a:b $(c)"),
  ...each("auth.existingSecret", "1"),
  ...each("serviceAccount.create", false),
  ...each("serviceAccount.name", "123"),
  ...each("serviceAccount.annotations", { "eks.amazonaws.com/role-arn": "arn" }),
  ...each("service.type", "NodePort", "LoadBalancer"),
  ...each("service.extraDnsNames", ["*.example.com"]),
  ...each("networkPolicy.enabled", true),
  ...each("podLabels", { "sidecar.istio.io/inject": "false" }),
  ...each("podAnnotations", { a: "line\nbreak" }),
  ...each("priorityClassName", "system-node-critical"),
  ...each("nodeSelector", { disk: "1" }),
  ...each("tolerations", [{ operator: "Exists" }], [{ key: "a", value: "b" }]),
  ...each("affinity", { podAntiAffinity: {} }),
  ...each("topologySpreadConstraints", [SPREAD]),
  ...each("extraArgs", ["--log-level=debug"]),
  ...each(
    "extraEnv",
    [{ name: "ETCD_LOG_LEVEL", value: "warn" }],
    [{ name: "TMPDIR", value: "/" }],
  ),
  MANAGER,
  MOUNTED,
  { ...MANAGER, "tls.certManager.issuerRef": { name: "ca", kind: "ClusterIssuer" } },
  {
    "tls.source": "existing",
    "tls.existing": {
      serverSecret: "1",
      clientSecret: "c",
      peerSecret: "p",
      peerCommonName: "a b",
    },
  },
  { ...ARCHIVE, "persistence.enabled": false },
  { ...ARCHIVE, "archive.credentialsSecret": "1", "archive.encryptionSecret": "2" },
  { ...ARCHIVE, "archive.endpoint": "https://store", "archive.wakeAfterCrash": true },
  { ...MOUNTED, "archive.url": "file:///extra/archive" },
  { "monitoring.enabled": true, "monitoring.labels": { release: "1" } },
  { "networkPolicy.enabled": true, "networkPolicy.clientsFrom": [] },
  { paused: true, exportToEtcd: { enabled: true, shellImage: "shell:1" } },
];

/** Settings that Kubernetes would reject, or that would crash a template. */
const MISTAKES = [
  ...[
    "tls",
    "tls.peers",
    "persistence",
    "image.pullPolicy",
    "service.type",
    "podLabels",
    "extraArgs",
    "resources",
  ].flatMap((path) => each(path, null)),
  ...each("resources.requests.memory", "8Gi", "1GB", -1),
  ...each("resources.requests", { "example.com/card": 2 }, { disk: 1 }),
  ...each("persistence.storageClass", "Fast Disk"),
  ...each("serviceAccount.name", "Own"),
  ...each("auth.existingSecret", "a_b"),
  ...each("podLabels", { a: "b c" }, { "a/b/c": "d" }),
  ...each("podAnnotations", { "a b": "c" }),
  ...each("podSecurityContext", { fsGroup: -1 }, { readOnlyRootFilesystem: true }),
  ...each("tolerations", [{ value: "a" }], [{ operator: "Exists", tolerationSeconds: 1 }]),
  ...each("topologySpreadConstraints", [SPREAD, SPREAD], [{ topologyKey: "rack" }]),
  ...each("extraVolumes", [{ ...CLAIM, name: "data" }], [CLAIM, CLAIM]),
  ...each(
    "extraVolumeMounts",
    [{ name: "missing", mountPath: "/a" }],
    [{ name: "data", mountPath: "/var/lib/etcd" }],
  ),
  ...each("extraEnv", [{ name: "A", value: 1 }], [{ value: "a" }]),
  { "networkPolicy.enabled": true, "networkPolicy.clientsFrom": [{}] },
  { "monitoring.enabled": true, "monitoring.labels": { "app.kubernetes.io/name": "a" } },
];

const CASES = Number(process.env.CAIRN_CHART_CASES ?? 2 * MISTAKES.length);

function valuesOf(settings) {
  const values = {};
  for (const [path, value] of settings.flatMap(Object.entries)) {
    const keys = path.split(".");
    const parent = keys.slice(0, -1).reduce((object, key) => (object[key] ??= {}), values);
    parent[keys.at(-1)] = structuredClone(value);
  }
  return values;
}

/** Returns null if the chart rejects the values, in which case the error must come from the schema or from `fail`. */
function renderOrReject(values) {
  try {
    return render(values);
  } catch (error) {
    expect(error.message).toMatch(/execution error at \S+: \s*\w|specifications of the schema/);
    return null;
  }
}

/** Returns the manifests with the pods that their controllers would create, which Kubernetes checks more strictly. */
function objectsOf(manifests) {
  return manifests.flatMap((manifest) => {
    const { apiVersion, metadata, spec } = manifest;
    // The server lacks these custom resources, but their metadata has the same rules.
    if (/cert-manager|coreos/.test(apiVersion))
      return { apiVersion: "v1", kind: "Secret", metadata };
    if (spec?.template === undefined) return manifest;
    const claims = (spec.volumeClaimTemplates ?? []).map(({ metadata: { name } }) => ({
      name,
      persistentVolumeClaim: { claimName: name },
    }));
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { ...spec.template.metadata, name: `${metadata.name}-0` },
      spec: { ...spec.template.spec, volumes: [...(spec.template.spec.volumes ?? []), ...claims] },
    };
    return [manifest, pod, ...(spec.volumeClaimTemplates ?? [])];
  });
}

async function expectAccepted(server, object) {
  const { apiVersion, kind, spec } = object;
  if (kind === "Pod") {
    const metadata = { name: spec.serviceAccountName ?? "default" };
    await server.call("POST", "/api/v1/namespaces/apps/serviceaccounts", { metadata });
  }
  const group = apiVersion === "v1" ? "api/v1" : `apis/${apiVersion}`;
  const resource = `${kind.toLowerCase().replace(/y$/, "ie")}s`;
  const path = `/${group}/namespaces/apps/${resource}?dryRun=All&fieldValidation=Strict`;
  const { status, body } = await server.call("POST", path, object);
  // The service accounts of earlier pods exist, which is only checked after the validation.
  if (kind !== "ServiceAccount" || status !== 409) expect(status, body.message).toBe(201);
}

needs("helm").describe("with Helm", () =>
  needs(API_SERVER).describe("and an API server", () =>
    long.describe("random values", () => {
      test("are rejected with a reason, or accepted by Kubernetes and by the member", async () => {
        await using cleanup = new AsyncDisposableStack();
        const { server } = await startControlPlane(cleanup);
        const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
        await server.call("POST", "/api/v1/namespaces", { metadata: { name: "apps", labels } });
        let accepted = 0;
        for (let seed = testSeed; seed < testSeed + CASES; seed++) {
          const random = new SeededRandom(seed);
          const settings = Array.from({ length: 1 + random.below(8) }, () => random.pick(SETTINGS));
          // Every other case has a mistake, so that a run tries all of them.
          if (seed % 2 === 0) settings.push(MISTAKES[(seed / 2) % MISTAKES.length]);
          const values = valuesOf(settings);
          try {
            const manifests = renderOrReject(values);
            if (manifests === null) continue;
            accepted++;
            for (const object of objectsOf(manifests)) await expectAccepted(server, object);
            const [{ command }] = find(manifests, "StatefulSet").spec.template.spec.containers;
            expect(parseArguments(command.slice(1))).not.toBeInstanceOf(ConfigProblem);
          } catch (error) {
            throw new Error(`CAIRN_SEED=${seed} repeats ${JSON.stringify(values)}: ${error}`);
          }
        }
        expect(accepted).toBeGreaterThan(CASES / 4);
      });
    }),
  ),
);
