/**
 * `npx bun test/soak/engines/kubernetes.ts [--from STEP] [RELEASE]` runs the commands of control-planes.md, and then
 * those for statefulset.yaml, on three kubeadm control plane nodes. It stops at the first failure. If KEEP is set, the
 * nodes keep running, and `--from` resumes at the step with that number.
 *
 * Needs root, micromamba, podman, buildah, busybox-static, minio and what systemd.ts needs. It uses the reference etcd,
 * or the program in $ETCD.
 */
import assert from "node:assert/strict";
import { cpSync, readdirSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import manifest from "../../../package.json" with { type: "json" };
import { ETCD_VERSION, PREVIOUS_VERSION } from "../../../src/base/version.ts";
import { allCommandBlocks } from "../../e2e/documents/command-blocks.ts";
import { ENGINES } from "../../e2e/documents/page-steps.ts";
import { stepOf } from "../../e2e/documents/steps.ts";
import { Checks, type Machine, Pages } from "./machines.ts";
import {
  bootBlankNode,
  etcdTag,
  IGNORED,
  installKubernetes,
  KUBERNETES,
  nodes,
  OLD_KUBERNETES,
  prepareForWorkloads,
  prepareNodes,
  stopKubernetes,
} from "./nodes.ts";
import { unpackedRelease, writePreviousImage } from "./release.ts";

const DEPLOY = "deploy/README.md";
const RELEASE = "/opt/release";
const [first, second, third] = nodes as [Machine, Machine, Machine];
const S3_VARIABLES = Object.entries({
  AWS_ENDPOINT_URL_S3: `http://${first.address}:9000`,
  AWS_EC2_METADATA_DISABLED: "true",
});
const SET_CONFIG = 'set_config "imageRepository: localhost';
const CERTIFICATE_SUMS = "sha256sum $pki/{server,peer,healthcheck-client}.crt";
const DATA_SUMS = "find /var/lib/etcd -type f | sort | xargs sha256sum";

const { values, positionals } = parseArgs({
  options: { from: { type: "string", default: "1" } },
  allowPositionals: true,
});
const firstStep = Number(values.from);
const minio = Bun.which("minio") ?? assert.fail("minio is not on the path");
const release = unpackedRelease(positionals[0]);
const pages = new Pages(
  allCommandBlocks().filter((block) => stepOf(block).elsewhere === ENGINES.kubernetes),
);

function page(start: string, own: Record<string, string> = {}): string {
  return pages.take("docs/guides/control-planes.md", start, own);
}

/** Retries commands until they succeed, for at most five minutes. */
function eventually(node: Machine, commands: string): string {
  const deadlineMs = performance.now() + 300_000;
  for (let attempt = 1; performance.now() < deadlineMs; attempt++) {
    const { code, text } = node.try(commands);
    if (code === 0) return text;
    if (attempt === 15) console.log(`      still waiting for: ${commands}\n${text}`);
    Bun.sleepSync(2000);
  }
  return node.do(commands);
}

/** Runs commands on all nodes at the same time. */
function onAllNodes(commands: string): void {
  for (const node of nodes) {
    node.do(`rm -f status; (trap 'echo $? >status' EXIT\n${commands}\n) >output 2>&1 &`);
  }
  for (const node of nodes) {
    node.do("until [ -s status ]; do sleep 0.2; done; cat output; exit $(cat status)");
  }
}

function provision(node: Machine, kubernetes: string): void {
  bootBlankNode(node, kubernetes);
  for (const name of readdirSync(dirname(release)).filter((each) => each.startsWith("cairn-v"))) {
    cpSync(join(dirname(release), name), node.path(`opt/${name}`));
  }
  node.do(page("tar -xzOf"));
}

function joinCommand(): string {
  return `${/^kubeadm join .*/m.exec(first.do(page("kubeadm token create")))![0]} ${IGNORED}`;
}

function copyArchiveFiles(node: Machine): void {
  first.do(page("tar -cP", { "10.0.0.12": node.address }));
}

/** Returns the release of cairn that a node's member runs, or "etcd". */
function programOf(node: Machine): string {
  const tls = "--cacert $ETCDCTL_CACERT --cert $ETCDCTL_CERT --key $ETCDCTL_KEY";
  return JSON.parse(eventually(node, `curl -sf ${tls} $ETCDCTL_ENDPOINTS/version`)).cairn ?? "etcd";
}

/** Checks that three voters run this program, and that every API server can change an object of the first step. */
function expectCluster(program = manifest.version): void {
  for (const node of nodes) {
    assert.equal(programOf(node), program);
    const kubectl = `kubectl --server https://${node.address}:6443`;
    eventually(node, `${kubectl} annotate --overwrite configmap kept at=$(date +%s%N)`);
  }
  assert.equal(first.do("cairn ctl member list").match(/started.*false$/gm)?.length, 3);
  eventually(first, "kubectl wait --for=condition=Ready node n1 n2 n3");
  // Status 2 means only risks, such as a slow disk.
  if (program !== "etcd") eventually(first, "cairn ctl doctor || [ $? = 2 ]");
}

/** Prints the longest time without a successful write through the API, and checks that no acknowledged write is lost. */
function measureOutage(procedure: () => void): void {
  const create = "kubectl create configmap write-$(date +%s%3N) --request-timeout 3s -o name";
  first.do(`: >writes; touch writing
    while [ -e writing ]; do ${create} >>writes || true; sleep 1; done >/dev/null 2>&1 &
    until [ -s writes ]; do sleep 0.2; done`);
  try {
    procedure();
    eventually(first, `${create} >>writes`);
  } finally {
    first.do("rm writing");
  }
  const times = first.do("sort writes").match(/\d+/g)!.map(Number);
  const gapMs = Math.max(...times.slice(1).map((time, at) => time - times[at]!));
  console.log(`      the longest time between two writes was ${Math.round(gapMs / 1000)} s`);
  first.do("xargs kubectl get <writes");
}

function createCluster(): void {
  prepareNodes();
  for (const node of nodes) provision(node, OLD_KUBERNETES);
  const init = `cat components.yaml >>kubeadm.yaml; kubeadm init ${IGNORED}`;
  first.do(page("cat > kubeadm.yaml", { "kubeadm init": init }));
  first.do("kubectl create configmap kept");
  for (const node of [second, third]) node.do(joinCommand());
  prepareForWorkloads();
  expectCluster();
}

function preventSecondCluster(): void {
  first.do(page("others="));
  first.do(
    `set_config "extraArgs: [{name: max-learners, value: '2'}, {name: log-level, value: info}]"`,
  );
  // The step keeps the other entries, and can be repeated.
  first.do(`${page("others=")}\n${page("others=")}`);
  const names = first.do("get_config").match(/initial-cluster-state|max-learners|log-level/g);
  assert.deepEqual(names, ["initial-cluster-state", "max-learners", "log-level"]);
  first.do(`set_config "extraArgs: null"\n${page("others=")}`);
  for (const node of nodes) node.do(page("wait_for_members && kubeadm"));
  third.do("stop_pod kube-apiserver; stop_pod etcd; mv /var/lib/etcd/member .; start_pod etcd");
  eventually(third, `grep -r '"level":"fatal"' /var/log/pods/*_etcd-*`);
  third.do("stop_pod etcd; ! ls /var/lib/etcd/member/wal/*.wal");
  third.do("rm -rf /var/lib/etcd/member; mv member /var/lib/etcd");
  third.do("start_pod etcd; start_pod kube-apiserver");
  expectCluster();
}

/** Runs "Upgrade cairn" on the third node. */
function switchRelease(image: string, release: string): void {
  assert.match(
    third.do(page("kubectl patch --local -f $manifests")),
    /restarts from its existing data/,
  );
  first.do(`tag=${image}\n${page(SET_CONFIG)}`);
  const commands = page("wait_for_members\nrestart_with", { "with $tag": `with ${image}` });
  assert.match(third.do(`tag=v${ETCD_VERSION}-cairn.${release}\n${commands}`), /this node runs/);
  assert.equal(programOf(third), release);
}

/** Installed clusters may have etcd's version as their tag, which kubeadm takes for a later one than the manual's tags. */
function rollBackAndUpgrade(): void {
  const load = page("tar -xzOf", { [manifest.version]: PREVIOUS_VERSION }).replace(/.*\n/, "");
  writePreviousImage(third.path(`opt/${/cairn-v\S+/.exec(load)![0]}`));
  third.do(`${load}\n${load.replaceAll(`-cairn.${PREVIOUS_VERSION}`, "")}`);
  switchRelease(`v${ETCD_VERSION}`, PREVIOUS_VERSION);
  eventually(
    third,
    `kubectl -n kube-system get pod etcd-n3 -o yaml | grep 'etcd:v${ETCD_VERSION}$'`,
  );
  switchRelease(`v${ETCD_VERSION}-cairn.${manifest.version}`, manifest.version);
  expectCluster();
}

/** The bucket is in /shared, so that it outlives the first node. */
function startObjectStore(): void {
  cpSync(realpathSync(minio), first.path("opt/minio"));
  const settings = "ROOT_USER=KEY_ID,ROOT_PASSWORD=SECRET_KEY,BROWSER=off,UPDATE=off";
  first.do(`mkdir -p /shared/s3/my-bucket
    systemd-run --unit minio -E HOME=/opt --setenv=MINIO_{${settings}} /opt/minio server /shared/s3`);
  eventually(first, "curl -sf $AWS_ENDPOINT_URL_S3/minio/health/cluster");
}

function enableArchive(): void {
  startObjectStore();
  first.do(page("(umask 077; set -o noclobber"));
  assert.notEqual(first.try(page("(umask 077; set -o noclobber")).code, 0);
  first.do(page("(umask 077; printf"));
  for (const node of [second, third]) copyArchiveFiles(node);
  const more = S3_VARIABLES.map(([name, value]) => `{name: ${name}, value: '${value}'},`);
  first.do(page('set_config "extraEnvs', { "[": `[${more.join(" ")}` }));
  for (const node of nodes) node.do(page("wait_for_members\nkubeadm upgrade node phase"));
  eventually(first, page("export ETCD_ARCHIVE_KEY_FILE"));
  expectCluster();
}

function expectServiceFollowsPods(count: number): void {
  const list = (kind: string, path: string): string =>
    `$(kubectl get ${kind} -l app=web -o jsonpath='{.items[*].${path}}' | xargs -n 1 | sort)`;
  eventually(
    first,
    `pods=${list("pods", "status.podIP")}; [ $(wc -w <<<$pods) = ${count} ]
    [ "$pods" = "${list("endpointslices", "endpoints[*].addresses[0]")}" ]`,
  );
}

function restore(): void {
  first.do("kubectl create deployment web --image registry.k8s.io/pause:3.10.1");
  first.do("kubectl expose deployment web --port 80");
  expectServiceFollowsPods(1);
  const { revision } = JSON.parse(first.do("cairn ctl get any -w json")).header;
  first.do("kubectl delete configmap kept; kubectl scale deployment web --replicas 3");
  expectServiceFollowsPods(3);
  first.do("set_config 'serverCertSANs: [later.example]'");
  const commands = page("kubectl get events", { "10m": `${revision} --yes` });
  first.do(`${page("export ETCD_ARCHIVE_KEY_FILE")}\n${commands}`);
  first.do("get_config | grep later.example; set_config 'serverCertSANs: null'");
  onAllNodes(page("for pod in"));
  first.do("kubectl delete pod -l app=web --now");
  expectServiceFollowsPods(1);
  expectCluster();
}

function recoverQuorum(): void {
  for (const node of [second, third]) node.losePower();
  for (const node of [second, third]) provision(node, OLD_KUBERNETES);
  first.do("restart_with $tag");
  eventually(first, "cairn util recover-quorum --data-dir /var/lib/etcd --dry-run");
  first.do(page("cairn util recover-quorum", { "recover-quorum": "recover-quorum --yes" }));
  first.do(page("for pod in"));
  addNodes();
  first.do(page("export ETCD_ARCHIVE_KEY_FILE"));
}

function addNodes(): void {
  for (const node of [second, third]) {
    copyArchiveFiles(node);
    node.do(joinCommand());
  }
  expectCluster();
}

function rebuild(): void {
  const testRestore = page("export ETCD_ARCHIVE_KEY_FILE");
  first.do(`${page("get_config > /etc/kubernetes")}\ncp control-plane.tar /shared`);
  const version = first.do("kubectl create configmap last -o jsonpath={.metadata.resourceVersion}");
  const restored = `$(${testRestore} | grep -oP 'revision \\K\\d+' | tail -n 1)`;
  eventually(first, `test ${restored} -ge ${version}`);
  const token = first.do("kubectl create token default --duration 2h").trim();
  for (const node of nodes) node.losePower();
  for (const node of nodes) provision(node, OLD_KUBERNETES);
  startObjectStore();
  first.do("cp /shared/control-plane.tar .");
  const init = {
    "kubeadm init": `cat components.yaml >>/etc/kubernetes/cluster.yaml; kubeadm init ${IGNORED}`,
  };
  first.do(page("tar -xPf", init));
  first.do(`kubectl get configmap kept last; get_config | grep -F "imageTag: $tag"`);
  // A workload's token from before the loss is still valid.
  first.do(
    `curl -sf --cacert $pki/../ca.crt -H 'Authorization: Bearer ${token}' https://n1:6443/api`,
  );
  addNodes();
  first.do(testRestore.replace("etcd-prod", "etcd-prod-2"));
}

/** The nodes have only the etcd of this test, and not the version that kubeadm would choose. */
function configureEtcd(): void {
  first.do(page('set_config "imageRepository: null', { "Tag: null": `Tag: ${etcdTag()}` }));
}

function returnToEtcd(): void {
  configureEtcd();
  onAllNodes(page("kubeadm upgrade node phase preflight", { preflight: `preflight ${IGNORED}` }));
  measureOutage(() => {
    onAllNodes("stop_pod kube-apiserver; stop_pod etcd");
    onAllNodes(page("cairn util export"));
    onAllNodes(page("test -d /var/lib/etcd/exported"));
  });
  expectCluster("etcd");
}

function follow(): void {
  first.do(page("address="));
  first.do("kubectl create namespace followed");
  const report = eventually(first, `address=${first.address}\n${page("cairn ctl migrate status")}`);
  assert.match(report, /data: equal.*namespaces\/followed/s);
  first.do(page("cairn ctl migrate leave"));
  assert.doesNotMatch(first.do("cairn ctl member list"), /:12380/);
}

function migrate(): void {
  first.do(page("cairn ctl endpoint health"));
  measureOutage(() => {
    onAllNodes(page("stop_pod kube-apiserver"));
    onAllNodes(page("start_pod etcd"));
  });
  expectCluster();
}

/** The next step shows that kubeadm still renews the certificates. */
function restoreSnapshot(): void {
  first.do("kubectl create configmap later");
  first.do(page("kubectl get events", { "--at 10m": "--snapshot before.db --yes" }));
  onAllNodes(page("for pod in"));
  assert.match(first.try("kubectl get configmap later").text, /not found/);
  expectCluster();
}

/** Checks that the commands replace the member's three certificates, and that both of its ports present the new ones. */
function expectRenewal(node: Machine, commands: string): void {
  const before = node.do(CERTIFICATE_SUMS).trim().split("\n");
  node.do(commands);
  const after = node.do(CERTIFICATE_SUMS);
  for (const line of before) assert(!after.includes(line), `not renewed: ${line}`);
  for (const [name, port] of Object.entries({ server: 2379, peer: 2380 })) {
    const tls = "--cacert $pki/ca.crt --cert $pki/peer.crt --key $pki/peer.key";
    const served = `curl -s ${tls} -w '%{certs}' https://${node.address}:${port}/version`;
    // The first line of a certificate contains its serial number.
    eventually(node, `${served} | grep -F $(sed -n 2p $pki/${name}.crt)`);
  }
}

function upgradeKubernetes(): void {
  for (const node of nodes) installKubernetes(node, KUBERNETES);
  const apply = { "upgrade apply": `upgrade apply --yes ${IGNORED},CreateJob` };
  expectRenewal(first, page("get_config | grep", apply));
  const upgrade = page("wait_for_members\nkubeadm upgrade node\n", {
    "upgrade node": `upgrade node ${IGNORED}`,
  });
  for (const node of [second, third]) expectRenewal(node, upgrade);
  onAllNodes(`grep kube-apiserver:v${KUBERNETES} $manifests/*; systemctl restart kubelet`);
  expectCluster();
}

function renewCertificates(): void {
  for (const node of nodes) expectRenewal(node, page("for name in"));
}

function startEtcdOnCairnData(): void {
  configureEtcd();
  second.do("get_config >wrong.yaml; stop_pod kube-apiserver; stop_pod etcd");
  const before = second.do(DATA_SUMS);
  second.do("touch started; kubeadm init phase etcd local --config wrong.yaml");
  const logs = "find /var/log/pods/*_etcd-* -name '*.log' -newer started";
  eventually(second, `${logs} | xargs grep -F '.touch: is a directory'`);
  assert.equal(second.do(DATA_SUMS), before);
  second.do(`start_pod kube-apiserver\n${page("restart_with $tag\n")}`);
  expectCluster();
}

function replaceNode(): void {
  provision(third, KUBERNETES);
  first.do(page("cairn ctl member remove"));
  configureEtcd();
  third.do(`systemd-run --unit join ${joinCommand()}`);
  // etcd 3.5 exits at once. If another version keeps running, the leader reports that it is not cairn.
  eventually(third, "grep -r 'starting an etcd server' /var/log/pods");
  eventually(first, "(cairn ctl doctor || true) | grep 'etcd.*cannot form a cluster'");
  third.do("systemctl stop join kubelet");
  first.do(page(SET_CONFIG));
  first.do(page("cairn ctl member remove"));
  third.do("kubeadm reset --force; rm -rf /var/lib/etcd/*");
  third.do(joinCommand());
  expectCluster();
}

function installStatefulSet(): void {
  prepareForWorkloads();
  cpSync(release, first.path(RELEASE), { recursive: true, verbatimSymlinks: true });
  first.do(pages.take(DEPLOY, "namespace=default"), RELEASE);
  first.do(pages.take(DEPLOY, "kubectl -n $namespace create secret"), RELEASE);
  first.do("kubectl exec cairn-0 -- etcdctl put greeting hello");
}

function restartStatefulSet(): void {
  first.do(pages.take(DEPLOY, "kubectl -n $namespace set env"));
  first.do(pages.take(DEPLOY, "for pod in"));
  eventually(first, "kubectl exec cairn-2 -- etcdctl endpoint health --cluster");
  first.do("test $(kubectl get pods -o yaml | grep -c 'value: existing') = 3");
}

function replaceVolume(): void {
  const owner = first.do("kubectl get pod cairn-2 -o jsonpath={.spec.nodeName}").trim();
  nodes.find(({ name }) => name === owner)!.do("rm -rf /data/data");
  first.do("kubectl delete pod cairn-2");
  eventually(first, "kubectl logs cairn-2 | grep 'has run before'");
  first.do(pages.take(DEPLOY, "id=$(kubectl"));
  eventually(first, "kubectl exec cairn-2 -- etcdctl get greeting | grep hello");
}

const STEPS: readonly (readonly [name: string, run: () => void])[] = [
  ["a new cluster of three nodes", createCluster],
  ["a node without its data starts no second cluster", preventSecondCluster],
  ["a rollback of one member, and its upgrade from a tag without a suffix", rollBackAndUpgrade],
  ["an encrypted archive in S3", enableArchive],
  ["a restore, after which a Service follows its pods", restore],
  ["two nodes are lost and replaced", recoverQuorum],
  ["all nodes are lost, and rebuilt from the archive", rebuild],
  ["the return to etcd", returnToEtcd],
  ["a trial beside etcd", follow],
  ["the migration", migrate],
  ["a restore of the migration's snapshot", restoreSnapshot],
  ["an upgrade of Kubernetes renews the certificates", upgradeKubernetes],
  ["a renewal without an upgrade", renewCertificates],
  ["etcd rejects cairn's data without changing it", startEtcdOnCairnData],
  ["a node is replaced, at first with etcd's image", replaceNode],
  ["statefulset.yaml: three members with certificates", installStatefulSet],
  ["statefulset.yaml: a rolling restart", restartStatefulSet],
  ["statefulset.yaml: a lost volume", replaceVolume],
];

const exported = S3_VARIABLES.map((pair) => pair.join("=")).join(" ");
for (const node of nodes)
  node.profile = `${page("export KUBECONFIG")}\nexport namespace=default ${exported}`;
const checks = new Checks();
const hasPassed = STEPS.slice(firstStep - 1).every(([name, run], at) =>
  checks.check(`${firstStep + at}. ${name}`, run),
);
if (hasPassed && firstStep === 1) {
  checks.check("every command block for Kubernetes has run", () =>
    assert.deepEqual(pages.left(), []),
  );
}
stopKubernetes();
checks.end();
