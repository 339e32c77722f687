/**
 * `npx bun test/soak/engines/chart.ts [--scenario NAME]... [RELEASE]` runs the chart's scenarios on three nodes that kubeadm
 * made. It has the same requirements as kubernetes.ts.
 */
import { chmodSync, cpSync, mkdirSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { writeOtherCharts } from "../../e2e/chart/previous-release.ts";
import { runScenarios, STORAGE_CLASS } from "../../e2e/chart/scenarios.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { etcdTag, nodes, programs, shared, startKubernetes, stopKubernetes } from "./nodes.ts";
import { unpackedRelease, writePreviousImage } from "./release.ts";

/** Volumes are not reused, so there must be one for every claim of the scenarios. */
const VOLUMES = 40;
const control = nodes[0]!;
const DIAGNOSTICS = `set +e; kubectl get pods --all-namespaces -o wide; kubectl events | tail -n 40
  for pod in $(kubectl get pods -o name); do kubectl logs $pod --all-containers --prefix --tail=40; done`;

/** Creates a directory that all nodes see and every user can write to, because fsGroup does not apply to a hostPath. */
function sharedDirectory(name: string): string {
  mkdirSync(join(shared, name));
  chmodSync(join(shared, name), 0o777);
  return `/shared/${name}`;
}

function replaceVolumes(): void {
  const items = Array.from({ length: VOLUMES }, (_, at) => ({
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name: `shared-${at}` },
    spec: {
      storageClassName: "standard",
      capacity: { storage: "8Gi" },
      accessModes: ["ReadWriteOnce"],
      hostPath: { path: sharedDirectory(`volume-${at}`) },
    },
  }));
  const list = JSON.stringify({ apiVersion: "v1", kind: "List", items: [STORAGE_CLASS, ...items] });
  control.do(`kubectl delete -f volumes.yaml; echo '${list}' | kubectl apply -f -`);
}

const { values, positionals } = parseArgs({
  options: { scenario: { type: "string", multiple: true } },
  allowPositionals: true,
});
const release = unpackedRelease(positionals[0]);
try {
  startKubernetes();
  replaceVolumes();
  for (const name of ["archive", "other"]) sharedDirectory(name);
  writePreviousImage(join(shared, "previous.tar"));
  const image = readdirSync(dirname(release)).find((name) => name.includes("-image-"))!;
  cpSync(join(dirname(release), image), join(shared, image));
  for (const node of nodes) {
    for (const file of ["previous.tar", image])
      node.do(`ctr -n k8s.io images import /shared/${file}`);
  }
  cpSync(join(programs, "helm"), control.path("usr/local/bin/helm"));
  cpSync(join(release, "deploy"), control.path("opt/deploy"), { recursive: true });
  cpSync(join(repositoryDirectory, "test", "e2e", "chart"), control.path("opt/test/e2e/chart"), {
    recursive: true,
  });
  control.do(`sed -i s/ETCD_TAG/${etcdTag()}/ test/e2e/chart/bitnami-layout/values.yaml`);
  writeOtherCharts(control.path("opt"));
  const cluster = {
    // images.sh builds this image on a Debian.
    shellImage: "registry.k8s.io/kube-proxy:v1.34.3",
    shell: async (commands) => control.do(commands),
    exec: async (pod, command) => control.do(`kubectl exec ${pod} -- ${command.join(" ")}`),
    async keepPending(pod) {
      const node = control.do(`kubectl get pod ${pod} -o 'jsonpath={.spec.nodeName}'`);
      control.do(`kubectl cordon ${node}; kubectl delete pod ${pod}`);
      return () => void control.do(`kubectl uncordon ${node}`);
    },
  };
  await runScenarios(cluster, values.scenario);
} catch (error) {
  console.error(control.try(DIAGNOSTICS).text);
  throw error;
} finally {
  stopKubernetes();
}
