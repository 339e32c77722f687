/**
 * `npx bun test/soak/engines/kubernetes.ts [RELEASE]`: the manifests and pages for Kubernetes on three nodes that
 * kubeadm made with the reference etcd, or the program in $ETCD. Needs root, micromamba, podman, buildah,
 * busybox-static and what systemd.ts needs.
 */
import { cpSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { allCommandBlocks } from "../../e2e/documents/command-blocks.ts";
import { ENGINES } from "../../e2e/documents/page-steps.ts";
import { stepOf } from "../../e2e/documents/steps.ts";
import { Checks, Pages } from "./machines.ts";
import { nodes, startKubernetes, stopKubernetes } from "./nodes.ts";
import { unpackedRelease } from "./release.ts";

const DEPLOY = "deploy/README.md";
const CONTROL_PLANES = "docs/guides/control-planes.md";
const checks = new Checks();
const pages = new Pages(
  allCommandBlocks().filter((block) => stepOf(block).elsewhere === ENGINES.kubernetes),
);
const control = nodes[0]!;
const RELEASE = "/opt/release";
const API_SERVES = "until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 1; done";

function controlPlane(): void {
  checks.check("kubeadm's etcd becomes cairn: its own manifest with another image", () => {
    control.do("kubectl create configmap kept --from-literal=a=b");
    for (const node of nodes) node.do(pages.take(CONTROL_PLANES, "ctr -n k8s.io images import"));
    control.do(pages.take(CONTROL_PLANES, "mv /etc/kubernetes"));
    control.do(pages.take(CONTROL_PLANES, "cp /etc/kubernetes"));
    control.do(`until pgrep -f 'etcd.*--data-dir' >/dev/null; do sleep 1; done; ${API_SERVES}`);
    control.do("kubectl get configmap kept -o jsonpath={.data.a} | grep b");
    // The kubelet tells of its own pod some seconds later.
    const image = "kubectl -n kube-system get pod etcd-n1 -o jsonpath={.spec.containers[0].image}";
    control.do(`until ${image} 2>/dev/null | grep cairn; do sleep 1; done`);
  });
}

function statefulSet(): void {
  checks.check("statefulset.yaml: three members with certificates", () => {
    control.do(pages.take(DEPLOY, "namespace=default"), RELEASE);
    control.do(pages.take(DEPLOY, "kubectl -n $namespace create secret"), RELEASE);
    control.do("kubectl exec cairn-0 -- etcdctl put greeting hello");
  });
  checks.check("a rolling restart that tells them that the cluster exists", () => {
    control.do(pages.take(DEPLOY, "kubectl -n $namespace set env"));
    control.do(pages.take(DEPLOY, "for pod in"));
    control.do("until kubectl exec cairn-2 -- etcdctl endpoint health --cluster; do sleep 1; done");
    control.do("test $(kubectl get pods -o yaml | grep -c 'value: existing') = 3");
  });
  checks.check("a pod that is deleted is ready again", () => {
    control.do(
      "kubectl delete pod cairn-1; kubectl wait --for=condition=Ready pod/cairn-1 --timeout=120s",
    );
  });
  checks.check("a lost volume", () => {
    const node = control.do("kubectl get pod cairn-2 -o jsonpath={.spec.nodeName}").trim();
    const owner = nodes.find(({ name }) => name === node)!;
    owner.do("rm -rf /data/data");
    control.do("kubectl delete pod cairn-2");
    control.do(
      "until kubectl logs cairn-2 2>/dev/null | grep -q 'has run before'; do sleep 1; done",
    );
    control.do(pages.take(DEPLOY, "id=$(kubectl"));
    control.do("kubectl wait --for=condition=Ready pod/cairn-2 --timeout=300s");
    control.do("kubectl exec cairn-2 -- etcdctl get greeting | grep hello");
  });
}

const release = unpackedRelease(process.argv[2]);
try {
  startKubernetes();
  cpSync(release, control.path(RELEASE), { recursive: true, verbatimSymlinks: true });
  const image = readdirSync(dirname(release)).find((name) => name.includes("-image-"))!;
  for (const node of nodes) cpSync(join(dirname(release), image), node.path(`opt/${image}`));
  controlPlane();
  statefulSet();
  checks.check("every command block for Kubernetes has run", () => {
    if (pages.left().length > 0) throw new Error(pages.left().join("\n"));
  });
} finally {
  stopKubernetes();
}
checks.end();
