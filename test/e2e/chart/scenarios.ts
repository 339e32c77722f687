// The life of releases of the chart, with the commands of its README. The same steps run on every kind of cluster. Each
// scenario starts and ends without a release, and each of its steps builds on the one before.

import assert from "node:assert/strict";
import { CAIRN_VERSION, PREVIOUS_VERSION } from "../../../src/base/version.ts";
import { Pages } from "../../soak/engines/machines.ts";
import { allCommandBlocks } from "../documents/command-blocks.ts";
import { ENGINES } from "../documents/page-steps.ts";
import { stepOf } from "../documents/steps.ts";

export interface Cluster {
  /** Runs shell commands in a folder with deploy/helm, test/e2e/chart and the other charts. Rejects if one fails. */
  shell(commands: string): Promise<string>;
  /** Runs a command in a pod. Rejects if it fails. */
  exec(pod: string, command: string[]): Promise<string>;
  /** Deletes a pod, and keeps its successor from being scheduled until the result is called. */
  keepPending(pod: string): Promise<() => void>;
  /** An image with `sh` and `mv`. */
  readonly shellImage: string;
}

const PAGE = "deploy/helm/cairn/README.md";
const UPGRADE = "helm upgrade cairn deploy/helm/cairn --reuse-values --wait";
const UNINSTALL = `helm uninstall cairn
  kubectl wait --for=delete pod -l app.kubernetes.io/component=member --timeout=5m`;
const DELETE_DATA = "kubectl delete pvc,secret --all";
const FROM_PREVIOUS = "helm upgrade cairn deploy/helm/cairn --reset-then-reuse-values --wait";
const OTHER_ARCHIVE = `--set-json 'extraVolumes=[{"name":"archive","hostPath":{"path":"/shared/other"}}]'`;
const ETCD_CHART = "test/e2e/chart/bitnami-layout";
const ETCD_ENDPOINT = "my-etcd-0.my-etcd-headless.default.svc.cluster.local:2379";

export const STORAGE_CLASS = {
  apiVersion: "storage.k8s.io/v1",
  kind: "StorageClass",
  metadata: {
    name: "standard",
    annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
  },
  provisioner: "kubernetes.io/no-provisioner",
  allowVolumeExpansion: true,
};

/** Returns the command that installs a chart without volumes, with an archive of that name. */
export function installWithoutVolumes(archive: string, chart = "deploy/helm/cairn"): string {
  const values = {
    persistence: { enabled: false },
    archive: { url: `file:///archive/${archive}` },
    extraVolumes: [{ name: "archive", hostPath: { path: "/shared/archive" } }],
    extraVolumeMounts: [{ name: "archive", mountPath: "/archive" }],
  };
  return `echo '${JSON.stringify(values)}' | helm install cairn ${chart} --values - --wait`;
}

const pages = new Pages(
  allCommandBlocks().filter((block) => stepOf(block).elsewhere === ENGINES.chart),
);

/** `doctor` warns of slow responses, so a test on a busy machine needs several attempts. */
const RETRY_TEST = "for left in 4 3 2 1 0; do $& && break; test $left != 0; done";

function scenariosOf(cluster: Cluster) {
  const { exec, shellImage } = cluster;
  const shell = (commands) => cluster.shell(commands.replace(/helm test [\w-]+/, RETRY_TEST));
  const documented = (start, own) => shell(pages.take(PAGE, start, own));
  const etcdctl = (pod, words) => exec(pod, ["etcdctl", ...words.split(" ")]);
  const memberIds = async () => (await etcdctl("cairn-0", "member list")).match(/^\w+/gm);
  const podIds = (pods = "cairn-0 cairn-1 cairn-2") =>
    shell(`kubectl get pod ${pods} -o 'jsonpath={..metadata.uid}'`);
  const images = () =>
    shell("kubectl get pod cairn-0 cairn-1 cairn-2 -o 'jsonpath={..spec.containers[0].image}'");
  const expectVersion = async (version) =>
    assert.deepEqual((await images()).split(" "), Array(3).fill(`cairn:v${version}`));
  const secrets = () =>
    shell("kubectl get secret cairn-ca cairn-peer-tls cairn-client-tls -o 'jsonpath={..data}'");
  const expectCluster = async (size) => {
    assert.equal((await memberIds()).length, size);
    assert.equal(await etcdctl(`cairn-${size - 1}`, "get greeting"), "greeting\nhello\n");
  };
  const expectRejection = async (command, hook) => {
    await assert.rejects(shell(command));
    const reasons = await shell(`kubectl get job cairn-${hook} -o 'jsonpath={..reason}'`);
    assert.match(reasons, /PodFailurePolicy/);
  };
  const legacy = (words) =>
    etcdctl(
      "client",
      `--endpoints=${ETCD_ENDPOINT} --command-timeout=1m --dial-timeout=1m ${words}`,
    );

  const volumes = {
    async "the chart installs without values"() {
      const commands = pages.take(PAGE, "helm install cairn");
      assert.equal(pages.take("README.md", "helm install"), commands);
      await shell(commands);
      const [, pod, words] = /^kubectl exec (\S+) -- etcdctl (.*)$/.exec(
        pages.take(PAGE, "kubectl exec cairn-0"),
      );
      await etcdctl(pod, words);
      await expectCluster(3);
    },
    async "a member replaces itself after its volume is deleted"() {
      const before = await memberIds();
      await documented("kubectl delete pvc");
      await shell(
        "kubectl wait --for=create pod/cairn-2; kubectl wait --for=condition=Ready pod/cairn-2 --timeout=5m",
      );
      await expectCluster(3);
      assert.equal((await memberIds()).filter((id) => before.includes(id)).length, 2);
    },
    async "3 to 5 to 3 members, with the same pods and certificates"() {
      const before = [await podIds(), await secrets()];
      await documented("helm upgrade cairn deploy/helm/cairn --reuse-values --set size=5");
      await expectCluster(5);
      await shell(`${UPGRADE} --set size=3`);
      await expectCluster(3);
      assert.deepEqual([await podIds(), await secrets()], before);
    },
    async "3 to 1 members, and a rollback"() {
      await shell(`${UPGRADE} --set size=1`);
      await expectCluster(1);
      await shell("helm rollback cairn --wait; helm test cairn");
      await expectCluster(3);
    },
    async "the quota and the volumes grow"() {
      await assert.rejects(shell(`${UPGRADE} --set quota=8Gi,persistence.size=32Gi`), /Growing/);
      await documented("kubectl patch pvc");
      await expectCluster(3);
      assert.match(
        await shell("kubectl get pod cairn-0 -o yaml"),
        /quota-backend-bytes=8589934592/,
      );
      assert.match(await shell("kubectl get pvc data-cairn-2 -o yaml"), /storage: 32Gi/);
    },
    async "a rollback across the growth removes no member, and works without the StatefulSet"() {
      const [{ revision }] = JSON.parse(await shell("helm list --output json"));
      const rollback = `helm rollback cairn ${revision - 1} --wait`;
      await shell(`${UPGRADE} --set size=5`);
      await expectRejection(rollback, "prepare");
      await expectCluster(5);
      await shell(`kubectl delete statefulset cairn --cascade=orphan; ${rollback}`);
      await expectCluster(3);
    },
    async "an upgrade repairs members that cannot start"() {
      await assert.rejects(shell(`${UPGRADE} --set 'extraArgs={--no-such-flag}' --timeout=1m`));
      assert.equal(await etcdctl("cairn-2", "put still serving"), "OK\n");
      await shell(`${UPGRADE} --set-json 'extraArgs=[]'`);
      await expectCluster(3);
    },
    async "an installation over the volume of one member grows to its own size"() {
      await shell(`${UPGRADE} --set size=1; ${UNINSTALL}
        helm install cairn deploy/helm/cairn --wait`);
      await expectCluster(3);
    },
    async "an upgrade enables authentication, and cannot change the peer URLs"() {
      await shell(`${UPGRADE} --set auth.rootPassword=secret; helm test cairn`);
      assert.match(await etcdctl("cairn-0", "auth status"), /Status: true/);
      await assert.rejects(shell(`${UPGRADE} --set tls.peers=false`), /cannot be changed/);
    },
  };
  const diskless = {
    async "a single member without volumes grows to 3"() {
      await shell(`${installWithoutVolumes("diskless")} --set size=1`);
      await etcdctl("cairn-0", "put greeting hello");
      await shell(`${UPGRADE} --set size=3; helm test cairn`);
      await expectCluster(3);
    },
    async "an upgrade without volumes replaces every member"() {
      const before = await memberIds();
      await shell(`${UPGRADE} --set quota=1Gi`);
      await expectCluster(3);
      assert.deepEqual(
        (await memberIds()).filter((id) => before.includes(id)),
        [],
      );
    },
    async "the cluster sleeps and wakes"() {
      await etcdctl("cairn-0", "put last write");
      await documented("helm upgrade cairn deploy/helm/cairn --reuse-values --set paused=true");
      await expectCluster(3);
      assert.equal(await etcdctl("cairn-1", "get last"), "last\nwrite\n");
      await shell("helm test cairn");
    },
    async "3 members without volumes shrink to 1"() {
      await shell(`${UPGRADE} --set size=1`);
      await expectCluster(1);
    },
    async "no empty cluster starts if a setting leads to another archive"() {
      await expectRejection(`${UPGRADE} ${OTHER_ARCHIVE}`, "finish");
      await shell("helm rollback cairn --wait");
      await expectCluster(1);
      await shell(`${UPGRADE} --set size=3; ${UPGRADE} --set paused=true`);
      await expectRejection(`${UPGRADE} --set paused=false ${OTHER_ARCHIVE}`, "finish");
      await shell(`${UPGRADE} --set paused=false ${OTHER_ARCHIVE.replace("other", "archive")}`);
      await expectCluster(3);
    },
  };
  const pending = {
    async "while one pod is pending, only an upgrade that must stop a member waits"() {
      await shell(installWithoutVolumes("pending"));
      await etcdctl("cairn-0", "put greeting hello");
      const release = await cluster.keepPending("cairn-0");
      const before = await podIds("cairn-1 cairn-2");
      await shell(UPGRADE);
      const change = `${UPGRADE} --set quota=1Gi --timeout=1m`;
      await assert.rejects(shell(`${change} --rollback-on-failure`), /has been rolled back/);
      // Revision 3 has the change, so this rollback cannot finish.
      await assert.rejects(shell("helm rollback cairn 3 --timeout=5s"));
      await assert.rejects(shell(change), /another operation/);
      await documented("kubectl delete secret -l owner=helm");
      await assert.rejects(shell(change), /post-upgrade/);
      assert.equal(await podIds("cairn-1 cairn-2"), before);
      assert.equal(await etcdctl("cairn-2", "put during upgrade"), "OK\n");
      release();
      await shell("kubectl wait --for=condition=Complete job/cairn-finish --timeout=8m");
      await expectCluster(3);
      assert.equal(await etcdctl("cairn-0", "get during"), "during\nupgrade\n");
      const pods = await shell("kubectl get pod cairn-0 cairn-1 cairn-2 -o yaml");
      assert.equal(pods.match(/quota-backend-bytes=1073741824/g).length, 3);
    },
  };
  const restore = {
    async "the running cluster returns to a point in time"() {
      await shell(`${installWithoutVolumes("restore")} --set auth.rootPassword=secret`);
      await etcdctl("cairn-0", "put greeting hello");
      // The archive knows the time of a write only to within its upload interval.
      const time = (await shell("sleep 5; date -u +%FT%TZ; sleep 5")).trim();
      await etcdctl("cairn-1", "del greeting");
      await etcdctl("cairn-1", "put later write");
      const before = await podIds();
      const [, pod, command] = /^kubectl exec -it (\S+) -- (.*)$/.exec(
        pages.take(PAGE, "kubectl exec -it", { "10m": time }),
      );
      await exec(pod, [...command.split(" "), "--yes"]);
      await expectCluster(3);
      assert.equal(await etcdctl("cairn-1", "get later"), "");
      assert.equal(await podIds(), before);
    },
  };
  const upgrade = {
    async "a release of the previous chart is upgraded with its certificates, and rolled back"() {
      const values = "auth.rootPassword=secret,extraArgs={--data-dir=/var/lib/etcd/own}";
      await shell(`helm install cairn previous/chart --set '${values}' --wait`);
      await etcdctl("cairn-0", "put greeting hello");
      const before = [await memberIds(), await secrets()];
      await shell(`${FROM_PREVIOUS}; helm test cairn`);
      await expectVersion(CAIRN_VERSION);
      await expectCluster(3);
      assert.deepEqual([await memberIds(), await secrets()], before);
      await assert.rejects(shell(`${UPGRADE} --set-json 'extraArgs=[]'`), /etcd\/own in extraArgs/);
      await shell(`${UPGRADE} --set 'service.extraDnsNames={kv.example}'`);
      assert.equal(await secrets(), before[1]);
      await shell("helm rollback cairn 1 --wait");
      await expectVersion(PREVIOUS_VERSION);
      await expectCluster(3);
    },
  };
  const forced = {
    async "a release of the previous chart without volumes is upgraded"() {
      await shell(installWithoutVolumes("forced", "previous/chart"));
      await etcdctl("cairn-0", "put greeting hello");
      const before = await secrets();
      await shell(`${UPGRADE}; helm test cairn`);
      await expectVersion(CAIRN_VERSION);
      await expectCluster(3);
      assert.equal(await secrets(), before);
    },
    async "no empty cluster starts after Helm has replaced the objects of a paused release"() {
      await shell(`${UPGRADE} --set paused=true --force-replace --server-side=false`);
      await expectRejection(`${UPGRADE} --set paused=false ${OTHER_ARCHIVE}`, "finish");
    },
    async "the release is rolled back to the previous chart"() {
      await shell("helm rollback cairn 1 --wait");
      await expectVersion(PREVIOUS_VERSION);
      await expectCluster(3);
    },
  };
  const parent = {
    async "two copies in a parent chart select only their own pods"() {
      const values = "first.fullnameOverride=cairn,second.fullnameOverride=other,second.size=1";
      await shell(`helm install cairn ./parent --set ${values} --wait`);
      await etcdctl("cairn-0", "put greeting hello");
      await expectCluster(3);
      assert.equal(await etcdctl("other-0", "get greeting"), "");
      await shell("kubectl wait pdb/cairn '--for=jsonpath={.status.expectedPods}=3'");
    },
  };
  const bitnami = {
    async "the chart adopts the volumes of an etcd in Bitnami's layout"() {
      await shell(`helm install my-etcd ${ETCD_CHART} --set replicaCount=3,auth.rbac.rootPassword=secret --wait
        kubectl run client --image=cairn:v${CAIRN_VERSION} --command -- etcd --in-memory
        kubectl wait --for=condition=Ready pod/client --timeout=2m`);
      for (const words of [
        "put /app/old etcd",
        "user add root:secret",
        "user add ann:word",
        "role add app",
        "role grant-permission app readwrite /app/ --prefix",
        "user grant-role ann app",
        "auth enable",
      ]) {
        await legacy(words);
      }
      await documented("helm get values");
      await shell("helm test my-etcd");
      assert.equal(await legacy("--user=ann:word get /app/old"), "/app/old\netcd\n");
      await assert.rejects(legacy("--user=ann:word get /other"), /permission denied/);
      await legacy("--user=ann:word put /app/new cairn");
    },
    async "etcd continues from the volumes"() {
      await documented("helm upgrade my-etcd", {
        BITNAMI_IMAGE: shellImage,
        BITNAMI_CHART: ETCD_CHART,
      });
      assert.equal(
        await legacy("--user=ann:word get /app/ --prefix --print-value-only"),
        "cairn\netcd\n",
      );
      await legacy("--user=ann:word put /app/again etcd");
      await shell("kubectl delete pod client");
    },
  };
  return { volumes, diskless, pending, restore, upgrade, forced, parent, bitnami };
}

/** Runs the scenarios with these names, or all of them. Rejects at the first step that fails. */
export async function runScenarios(cluster: Cluster, names?: string[]): Promise<void> {
  const all = scenariosOf(cluster);
  for (const scenario of names ?? Object.keys(all)) {
    assert(scenario in all, `${scenario} is not one of ${Object.keys(all).join(", ")}`);
    for (const [name, step] of Object.entries(all[scenario])) {
      const startMs = performance.now();
      await step();
      const seconds = Math.round((performance.now() - startMs) / 1000);
      console.log(`ok    ${scenario}: ${name} (${seconds} s)`);
    }
    await cluster.shell(`${UNINSTALL.replace("cairn", "$(helm list --short)")}; ${DELETE_DATA}`);
  }
  if (names === undefined) assert.deepEqual(pages.left(), []);
}
