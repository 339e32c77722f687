/** Three machines that become the nodes of a Kubernetes by kubeadm, without a registry. */
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { referenceProgram } from "../../support/reference.ts";
import { base, Machine, prepareDebian, runOrThrow } from "./machines.ts";

const files = join(import.meta.dir, "node");
const layer = join(base, "node");
const images = join(base, "images");
/** A directory that every node has at /shared. */
export const shared = join(base, "shared");
export const OLD_KUBERNETES = "1.33.4";
export const KUBERNETES = "1.34.3";
const VERSIONS = [OLD_KUBERNETES, KUBERNETES];
const programsOf = (version: string): string => join(base, `kube-${version}`, "bin");
export const programs = programsOf(KUBERNETES);
/** A container is no machine that kubeadm would approve of. */
export const IGNORED = "--ignore-preflight-errors=SystemVerification,Swap,Mem,NumCPU,Hostname";
const PACKAGES =
  "containerd runc iptables conntrack containernetworking-plugins socat ethtool kmod mount ipset";
const NODE_ARGUMENTS =
  "--capability=all --system-call-filter=@keyring --system-call-filter=bpf --bind=/dev/kmsg";

export const nodes = [1, 2, 3].map((n) => new Machine(`n${n}`, `10.0.0.1${n}`));
const control = nodes[0]!;

function fetchPrograms(version: string): void {
  if (existsSync(join(programsOf(version), "helm"))) return;
  const prefix = dirname(programsOf(version));
  const create = ["micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge"];
  const packages = ["server", "node", "client"].map((part) => `kubernetes-${part}=${version}`);
  runOrThrow([...create, ...packages, "coredns", "kubernetes-helm"]);
}

/** What a node has above the plain Debian. */
function prepareLayer(): void {
  const done = join(layer, `done-${VERSIONS.join("-")}`);
  if (existsSync(done)) return;
  console.log("making a node, which takes some minutes once");
  const root = join(layer, "root");
  for (const name of ["up", "work", "root"]) mkdirSync(join(layer, name), { recursive: true });
  const layers = `lowerdir=${join(base, "rootfs")},upperdir=${join(layer, "up")},workdir=${join(layer, "work")}`;
  runOrThrow(["mount", "-t", "overlay", "overlay", "-o", layers, root]);
  try {
    cpSync("/etc/resolv.conf", join(root, "etc", "resolv.conf"));
    const install = `apt-get update -q && apt-get install -qq -y --no-install-recommends ${PACKAGES} && apt-get clean`;
    runOrThrow(["chroot", root, "bash", "-c", install], { DEBIAN_FRONTEND: "noninteractive" });
    writeFileSync(join(root, "etc", "resolv.conf"), "");
    const place = (from: string, to: string) => cpSync(from, join(root, to), { recursive: true });
    place(join(files, "containerd.toml"), "etc/containerd/config.toml");
    for (const name of ["kubelet.service", "node-prepare.service"]) {
      place(join(files, name), `etc/systemd/system/${name}`);
    }
    place(join(files, "node-prepare"), "usr/local/sbin/node-prepare");
    place(join(root, "usr/lib/cni"), "opt/cni/bin");
    mkdirSync(join(root, "etc/cni/net.d"), { recursive: true });
    mkdirSync(join(root, "etc/kubernetes/manifests"), { recursive: true });
    runOrThrow(["chroot", root, "systemctl", "enable", "node-prepare", "kubelet", "containerd"]);
    rmSync(images, { recursive: true, force: true });
    mkdirSync(images);
    for (const version of VERSIONS) {
      const inputs = [root, programsOf(version), etcd(), etcdTag()];
      runOrThrow([join(import.meta.dir, "images.sh"), ...inputs, join(images, `${version}.tar`)]);
    }
  } finally {
    runOrThrow(["umount", root]);
  }
  writeFileSync(done, "");
}

/** The program that kubeadm's own manifest starts. */
function etcd(): string {
  return process.env.ETCD ?? referenceProgram("etcd");
}

/** Returns the tag of etcd's image, from which kubeadm decides which flags to pass. */
export function etcdTag(): string {
  return `${/^etcd Version: (\S+)/.exec(runOrThrow([etcd(), "--version"]))![1]}-0`;
}

export function bootNode(node: Machine): void {
  const containers = join(base, "machines", node.name, "containers");
  mkdirSync(containers, { recursive: true });
  const binds = VERSIONS.map((each) => `--bind-ro=${programsOf(each)}:/kubernetes/${each}`);
  node.boot({
    SYSTEMD_NSPAWN_API_VFS_WRITABLE: "network",
    LOWER: `${join(layer, "up")}:${join(base, "rootfs")}`,
    EXTRA: `${NODE_ARGUMENTS} ${binds.join(" ")} --bind=${containers}:/var/lib/containerd --bind-ro=${images}:/images --bind=${shared}:/shared`,
  });
}

/** Removes the nodes, unless KEEP is set. */
export function stopKubernetes(): void {
  if (process.env.KEEP !== undefined) return;
  for (const node of nodes) node.losePower();
  for (const node of nodes) node.wipe();
}

/** Builds what the nodes need, and removes those of an earlier run. */
export function prepareNodes(): void {
  prepareDebian();
  for (const version of VERSIONS) fetchPrograms(version);
  prepareLayer();
  for (const node of nodes) node.wipe();
  rmSync(shared, { recursive: true, force: true });
  mkdirSync(shared);
}

/** Installs the programs and images of a version. A running kubelet is not restarted. */
export function installKubernetes(node: Machine, version: string): void {
  node.do(`ln -sf /kubernetes/${version}/{kubeadm,kubelet,kubectl} /usr/bin/`);
  node.do(`ctr -n k8s.io images import /images/${version}.tar`);
}

/** Replaces a node with a new machine on which kubeadm has not run yet. */
export function bootBlankNode(node: Machine, version: string): void {
  node.wipe();
  bootNode(node);
  for (const name of readdirSync(files)) cpSync(join(files, name), node.path(`opt/${name}`));
  node.do(`: >/etc/resolv.conf; mkdir -p /data; bash network.sh ${nodes.indexOf(node) + 1}`);
  installKubernetes(node, version);
}

/** Lets pods run on every node, and gives them a name server and volumes. */
export function prepareForWorkloads(): void {
  control.do(
    "kubectl apply -f coredns.yaml -f volumes.yaml; kubectl -n kube-system delete pod -l k8s-app=kube-dns --wait=false",
  );
  control.do("kubectl patch $(kubectl get nodes -o name) -p 'spec: {taints: []}'");
  control.do("kubectl wait --for=condition=Ready node --all --timeout=300s");
}

/** Creates a cluster of one control plane node, whose store is etcd, and two workers. */
export function startKubernetes(): void {
  prepareNodes();
  for (const node of nodes) bootBlankNode(node, KUBERNETES);
  control.do(`sed -i s/ETCD_TAG/${etcdTag()}/ kubeadm.yaml; cat components.yaml >>kubeadm.yaml`);
  control.do(`kubeadm init --config kubeadm.yaml ${IGNORED}`);
  for (const node of nodes.slice(1)) {
    node.do(
      `sed -i s/NODE_ADDRESS/${node.address}/ join.yaml; kubeadm join --config join.yaml ${IGNORED}`,
    );
  }
  control.profile = "export KUBECONFIG=/etc/kubernetes/admin.conf namespace=default";
  prepareForWorkloads();
}
