// Checks what the chart renders for different values.

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CAIRN_VERSION } from "../../../src/base/version.ts";
import { long, needs } from "../../support/marks.ts";
import { complaints } from "../../support/other-program.ts";
import { CHART, find, render, writeParentChart } from "./render.ts";

const EXISTING = {
  serverSecret: "s",
  clientSecret: "c",
  peerSecret: "p",
  peerCommonName: "member",
};
const ISSUER = {
  source: "certManager",
  certManager: { issuerRef: { name: "ca", kind: "ClusterIssuer" } },
};
const DISKLESS = { persistence: { enabled: false }, archive: { url: "s3://bucket/prefix" } };
const OWN_DIRECTORY = { extraArgs: ["--data-dir=/var/lib/etcd/own/"] };
const EXPORT = { enabled: true, shellImage: "shell:1" };

const CASES = {
  defaults: {},
  "an issuer": { tls: ISSUER },
  "own certificates": { tls: { source: "existing", existing: EXISTING } },
  "no TLS and no volumes": {
    ...DISKLESS,
    tls: { clients: false, peers: false },
    archive: { ...DISKLESS.archive, encryptionSecret: "keys" },
  },
  "monitoring and a network policy": {
    monitoring: { enabled: true, labels: { release: "prometheus" } },
    networkPolicy: { enabled: true, metricsFrom: [] },
  },
};

function renderParent(values) {
  const directory = mkdtempSync(join(tmpdir(), "cairn-chart-"));
  try {
    writeParentChart(directory, CHART);
    return render(values, [], directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const mountAt = (mountPath) => ({
  extraVolumes: [{ name: "extra", emptyDir: {} }],
  extraVolumeMounts: [{ name: "extra", mountPath }],
});
const podsOf = (manifests) =>
  manifests.flatMap((each) => (each.kind === "Pod" ? each : (each.spec?.template ?? [])));
const commonNamesOf = (manifests) => manifests.flatMap(({ spec }) => spec?.commonName ?? []);
const memberOf = (manifests) => find(manifests, "StatefulSet").spec.template.spec.containers[0];
const rendered = new Map();
const renderCase = (name) =>
  rendered.get(name) ?? rendered.set(name, render(CASES[name])).get(name);

needs("helm").describe("with Helm", () =>
  long.describe("the chart", () => {
    test("passes helm lint, also with the values for Bitnami's volumes", () => {
      for (const values of ["values.yaml", "values-bitnami.yaml"]) {
        expect(complaints(["helm", "lint", "--strict", ".", `--values=${values}`], CHART)).toBe("");
      }
    });

    test.each(Object.keys(CASES))("mounts the files of its flags for %s", (name) => {
      const manifests = renderCase(name);
      const { command, volumeMounts } = memberOf(manifests);
      for (const path of command.flatMap((flag) => /=(\/.*)/.exec(flag)?.[1] ?? [])) {
        expect(
          volumeMounts.some(({ mountPath }) => path.startsWith(`${mountPath}/`)),
          path,
        ).toBe(true);
      }
      const { template, volumeClaimTemplates = [] } = find(manifests, "StatefulSet").spec;
      const volumes = [
        ...(template.spec.volumes ?? []),
        ...volumeClaimTemplates.map((each) => each.metadata),
      ];
      const namesOf = (all) => all.map((each) => each.name).sort();
      expect(namesOf(volumeMounts)).toEqual(namesOf(volumes));
    });

    test.each(["defaults", "no TLS and no volumes"])(
      "renders the same every time for %s",
      (name) => {
        expect(render(CASES[name])).toEqual(renderCase(name));
      },
    );

    test("runs three members of this version by default, with a memory limit above the quota", () => {
      const manifests = renderCase("defaults");
      const { image, command, resources } = memberOf(manifests);
      expect(image).toBe(`cairn:v${CAIRN_VERSION}`);
      expect(find(manifests, "StatefulSet").metadata.labels["helm.sh/chart"]).toBe(
        `cairn-${CAIRN_VERSION}`,
      );
      expect(find(manifests, "StatefulSet").spec.replicas).toBe(3);
      expect(command).toContainValues([
        "--client-cert-auth",
        "--peer-client-cert-auth",
        "--auto-compaction-retention=1h",
        "--compact-when-full",
        `--quota-backend-bytes=${2 ** 31}`,
      ]);
      expect(resources.limits.memory).toBe("2560Mi");
      expect(find(manifests, "PodDisruptionBudget").spec.maxUnavailable).toBe(1);
      const limitOf = (values) => memberOf(render(values)).resources.limits.memory;
      expect(limitOf({ quota: "512Mi" })).toBe("1024Mi");
      expect(limitOf({ resources: { limits: { memory: "1Gi" } } })).toBe("1Gi");
    });

    test("gives the hooks access only to objects that it names", () => {
      const rulesOf = (name) =>
        renderCase(name).flatMap(({ kind, rules }) => (kind === "Role" ? rules : []));
      const rules = Object.keys(CASES).flatMap(rulesOf);
      expect(rules.filter(({ resourceNames }) => !resourceNames?.length)).toEqual([]);
      const own = rulesOf("own certificates").filter(({ resources }) => resources[0] === "secrets");
      expect(own).toMatchObject([{ verbs: ["get"], resourceNames: ["p", "demo-cairn-peer-tls"] }]);
    });

    test("requires a join secret of members without a peer certificate", () => {
      const { command } = memberOf(renderCase("no TLS and no volumes"));
      expect(command).toContain("--join-secret-file=/join/secret");
    });

    test("gives releases that share an issuer different identities, even with long names", () => {
      const names = ["a", "b", `${"n".repeat(62)}a`, `${"n".repeat(62)}b`].flatMap((namespace) =>
        commonNamesOf(render({ tls: ISSUER }, [`--namespace=${namespace}`])),
      );
      expect(new Set(names).size).toBe(12);
      expect(names.filter((name) => name.length > 64 || name === "root")).toEqual([]);
      expect(memberOf(renderCase("an issuer")).command).toContainValues([
        "--peer-cert-allowed-cn=peer.demo-cairn.apps",
        "--client-cert-allowed-cn=root.demo-cairn.apps,server.demo-cairn.apps",
      ]);
    });

    test("admits only its own clients with an Issuer, unless it keeps the names of chart 0.3.0", () => {
      const flagsOf = (keepCommonNames) => {
        const certManager = { issuerRef: { name: "ca", kind: "Issuer" }, keepCommonNames };
        return memberOf(render({ tls: { ...ISSUER, certManager } })).command.join(" ");
      };
      expect(flagsOf(false)).toContain("--client-cert-allowed-cn=root.demo-cairn.apps,");
      expect(flagsOf(true)).not.toContain("--client-cert-allowed-cn");
    });

    test("identifies members by their domain if they keep the common name of chart 0.3.0", () => {
      const certManager = { ...ISSUER.certManager, keepCommonNames: true };
      const manifests = render({ tls: { ...ISSUER, certManager } });
      expect(commonNamesOf(manifests)).toContainValues(["demo-cairn-peer", "root.demo-cairn.apps"]);
      expect(memberOf(manifests).command).toContain(
        "--peer-cert-allowed-hostname=demo-cairn-0.demo-cairn-headless.apps.svc.cluster.local",
      );
    });

    test("can be used twice by a parent chart, with its global values", () => {
      expect(() => renderParent({})).toThrow("set a different fullnameOverride");
      const manifests = renderParent({
        global: { imageRegistry: "mirror.example", storageClass: "fast" },
        first: { fullnameOverride: "a", image: { repository: "hub.example/team/cairn" } },
        second: { fullnameOverride: "b" },
      });
      const selected = (selector) =>
        ["a", "b"].filter((name) => {
          const { labels } = find(manifests, "StatefulSet", name).spec.template.metadata;
          return Object.entries(selector).every(([key, value]) => labels[key] === value);
        });
      expect(selected(find(manifests, "Service", "a").spec.selector)).toEqual(["a"]);
      const budget = find(manifests, "PodDisruptionBudget", "b");
      expect(selected(budget.spec.selector.matchLabels)).toEqual(["b"]);
      const { selector, template, volumeClaimTemplates } = find(manifests, "StatefulSet", "a").spec;
      expect(selector).toEqual(find(renderCase("defaults"), "StatefulSet").spec.selector);
      expect(template.spec.containers[0].image).toStartWith("mirror.example/team/cairn:");
      expect(volumeClaimTemplates[0].spec.storageClassName).toBe("fast");
    });

    test("applies the settings for OpenShift and for a service mesh to all pods", () => {
      const values = { openshift: true, podLabels: { a: "b" }, podAnnotations: { c: "d" } };
      const pods = podsOf(render(values));
      expect(pods).toHaveLength(5);
      for (const { metadata, spec } of pods) {
        expect(spec.securityContext).not.toContainAnyKeys(["runAsUser", "runAsGroup", "fsGroup"]);
        const annotations = { c: "d", "sidecar.istio.io/nativeSidecar": "true" };
        expect(metadata).toMatchObject({ labels: { a: "b" }, annotations });
      }
    });

    test("keeps the members' annotations from the hooks", () => {
      const pods = podsOf(render({ memberAnnotations: { inject: "true" } }));
      const annotated = pods.filter(({ metadata }) => metadata.annotations.inject === "true");
      expect(annotated.map(({ spec }) => spec.containers[0].command[0])).toEqual(["etcd", "etcd"]);
    });

    test("changes an object that Argo CD compares if only a hook uses a value", () => {
      const compared = [
        {},
        { service: { extraDnsNames: ["kv.example"] } },
        { exportToEtcd: EXPORT },
        { exportToEtcd: { ...EXPORT, shellImage: "shell:2" } },
      ].map((values) =>
        render({ ...values, paused: true }).filter(
          ({ metadata }) => !metadata.annotations?.["helm.sh/hook"],
        ),
      );
      expect(new Set(compared.map((each) => JSON.stringify(each))).size).toBe(4);
    });

    test("counts a drained node when it spreads the members", () => {
      const { spec } = find(renderCase("defaults"), "StatefulSet").spec.template;
      expect(spec.topologySpreadConstraints[0]).toMatchObject({
        topologyKey: "kubernetes.io/hostname",
        whenUnsatisfiable: "DoNotSchedule",
        nodeTaintsPolicy: "Ignore",
      });
    });

    test("asks cert-manager for every secret that the members mount", () => {
      const manifests = renderCase("an issuer");
      const certificates = manifests
        .filter(({ kind }) => kind === "Certificate")
        .map(({ spec }) => spec);
      const { volumes } = find(manifests, "StatefulSet").spec.template.spec;
      expect(certificates.map((each) => each.secretName)).toEqual(
        volumes.map((each) => each.secret.secretName),
      );
      expect(certificates.map((each) => each.issuerRef.name)).toEqual(["ca", "ca", "ca"]);
    });

    test("has the same pod template for 3 and 5 members, so that a resize restarts no member", () => {
      const [three, five] = [3, 5].map(
        (size) => find(render({ size }), "StatefulSet").spec.template,
      );
      expect(three).toEqual(five);
    });

    test("restricts the alerts to the job of its ServiceMonitor", () => {
      const manifests = renderCase("monitoring and a network policy");
      const { replacement } = find(manifests, "ServiceMonitor").spec.endpoints[0].relabelings[0];
      const expressions = find(manifests, "PrometheusRule").spec.groups.flatMap(({ rules }) =>
        rules.map(({ expr }) => expr),
      );
      expect(new Set(expressions.join().match(/job=~?"[^"]*"/g))).toEqual(
        new Set([`job="${replacement}"`]),
      );
    });

    test("has no network rule that admits everybody because its list is empty", () => {
      const { ingress } = find(renderCase("monitoring and a network policy"), "NetworkPolicy").spec;
      const counts = ingress.map(({ ports, from }) => [ports[0].port, from.length]);
      expect(Object.fromEntries(counts)).toEqual({ 2379: 2, 2380: 1, 2381: 1 });
    });

    test("spreads the members by a constraint that names no pods", () => {
      const constraint = { topologyKey: "rack", maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" };
      const { spec } = find(render({ topologySpreadConstraints: [constraint] }), "StatefulSet");
      expect(spec.template.spec.topologySpreadConstraints).toEqual([
        { ...constraint, labelSelector: spec.selector },
      ]);
    });

    test("accepts another data directory, and tells the hook that compares it with the installed one", () => {
      const job = find(render(OWN_DIRECTORY), "Job", "demo-cairn-prepare");
      const release = JSON.parse(job.spec.template.spec.containers[0].command.at(-1));
      expect(release.dataDirectory).toBe("/var/lib/etcd/own");
    });

    test("accepts flags, variables and mounts that leave its own settings intact", () => {
      const extraArgs = [
        "--data-dir=/var/lib/etcd/data/",
        "--name=$(POD_NAME)",
        "--listen-metrics-urls=http://[::]:2381,http://0.0.0.0:9090",
        "--advertise-client-urls=https://etcd.example:2379",
        "--peer-client-cert-auth=true",
        "--peer-cert-allowed-cn=other,demo-cairn-peer",
        "--trusted-ca-file=/var/lib/etcd/database/ca.crt",
        "--auto-disarm=false",
      ];
      const extraEnv = [{ name: "ETCD_IN_MEMORY", value: "false" }];
      const manifests = render({ ...mountAt("/var/lib/etcd/database"), extraArgs, extraEnv });
      expect(memberOf(manifests).command).toContainValues(extraArgs);
    });

    test("rejects a value without an effect, except in an upgrade", () => {
      const values = { tls: { existing: { peerSecret: "p" } } };
      expect(() => render(values)).toThrow("tls.existing.peerSecret has no effect");
      expect(render(values, ["--is-upgrade"])).toEqual(renderCase("defaults"));
    });

    test.each([
      [{ size: 2 }, "size"],
      [{ replicaCount: 3 }, "replicaCount"],
      [{ quota: "2G" }, "quota"],
      [{ quota: "8Gi" }, "at least twice the quota"],
      [{ persistence: { enabled: false } }, "requires archive.url"],
      [{ archive: { wakeAfterCrash: true } }, "requires archive.url"],
      [{ auth: { rootPassword: "x", existingSecret: "y" } }, "not both"],
      [
        { tls: { source: "existing", existing: { ...EXISTING, peerSecret: "" } } },
        "peerSecret is required",
      ],
      [{ exportToEtcd: EXPORT }, "requires paused"],
      [{ ...DISKLESS, archive: { url: "file:///var/lib/etcd/a" } }, "outlives them"],
      [{ ...DISKLESS, resources: { limits: { "ephemeral-storage": "1Gi" } } }, "twice the quota"],
      [{ ...DISKLESS, extraArgs: ["--forbid-bootstrap"] }, "the hooks set it"],
      [{ extraArgs: ["--in-memory"] }, "cannot have --in-memory"],
      [{ extraArgs: ["--data-dir=/var/lib/etcd/../other"] }, "own volumes"],
      [{ ...OWN_DIRECTORY, paused: true, exportToEtcd: EXPORT }, "another --data-dir"],
      [
        { ...OWN_DIRECTORY, size: 1, archive: { url: "file:///var/lib/etcd/own/a" } },
        "in the data",
      ],
      [{ extraArgs: ["--listen-metrics-urls=http://0.0.0.0:9090"] }, "among the URLs"],
      [{ extraArgs: ["--peer-client-cert-auth=F"] }, "turns off"],
      [{ extraArgs: ["--experimental-peer-skip-client-san-verification=0"] }, "turns off"],
      [{ extraArgs: ["--peer-trusted-ca-file="] }, "turns off"],
      [{ extraArgs: ["--peer-cert-allowed-cn=other"] }, "must accept the common name"],
      [{ extraArgs: ["--initial-advertise-peer-urls=https://a:2380"] }, "find each other"],
      [{ extraArgs: ["--data$(REST)"] }, "does not have the form"],
      [{ extraEnv: [{ name: "ETCD_CONFIG_FILE", value: "/a" }] }, "would ignore"],
      [mountAt("/var/lib/etcd/data/member"), "overlaps the data directory"],
      [mountAt("/var/lib/etcd/"), "overlaps the data directory"],
      [mountAt("var//lib"), "overlaps the data directory"],
      [mountAt("/tls/peer/"), "already in use"],
      [{ size: 1, archive: { url: "file:///var/lib/etcd/data/a" } }, "in the data directory"],
      [{ extraEnv: [{ name: "ETCD_AUTO_DISARM", value: "false" }] }, "conflicts"],
      [{ resources: { requests: { memory: "3G" } } }, "must not exceed"],
      [{ tls: { source: "certManager", certManager: { duration: "59m" } } }, "at least 1h"],
      [{ resources: { limits: { "example.com/card": 0.5 } } }, "card"],
      [{ podSecurityContext: { seccompProfile: { type: "Localhost" } } }, "localhostProfile"],
      [
        {
          topologySpreadConstraints: [
            { topologyKey: "a", maxSkew: 1, whenUnsatisfiable: "ScheduleAnyway", minDomains: 3 },
          ],
        },
        "DoNotSchedule",
      ],
      [
        { networkPolicy: { enabled: true, clientsFrom: [{ ipBlock: { cidr: "10.0.0.1" } }] } },
        "cidr",
      ],
      [
        { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{}] } } },
        "topologyKey",
      ],
      [{ image: { tag: "v0.15.0" } }, "0.16.0 or later"],
    ])("rejects %j", (values, message) => {
      expect(() => render(values)).toThrow(message);
    });
  }),
);
