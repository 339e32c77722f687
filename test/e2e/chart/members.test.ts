// Installs the chart with Helm, and runs its members and hooks as real processes under real controllers.

import { expect, test } from "bun:test";
import { API_SERVER } from "../../conformance/kubernetes/api-server.ts";
import { describeOnLoopback } from "../../support/loopback-only.ts";
import { long, needs } from "../../support/marks.ts";
import { until } from "../../support/until.ts";
import { startLoopbackCluster } from "./loopback-cluster.ts";
import { installWithoutVolumes } from "./scenarios.ts";

const UPGRADE = "helm upgrade cairn deploy/helm/cairn --reuse-values";
const TIMEOUTS = ["--dial-timeout=1m", "--command-timeout=1m"];

async function upgradeWithPendingPod(cluster) {
  const etcdctl = (pod, ...words) => cluster.exec(pod, ["etcdctl", ...TIMEOUTS, ...words]);
  const uidOf = async (pod) => (await cluster.lookUp("Pod", pod)).metadata.uid;
  const uids = () => Promise.all(["cairn-1", "cairn-2"].map(uidOf));
  await cluster.shell(`${installWithoutVolumes("a")} --set 'auth.rootPassword=a:b $(c)'`);
  expect(await etcdctl("cairn-0", "auth", "status")).toContain("Status: true");
  await etcdctl("cairn-0", "put", "greeting", "hello");

  const release = await cluster.keepPending("cairn-0");
  const before = await uids();
  await cluster.shell(UPGRADE);
  const upgraded = cluster.shell(`${UPGRADE} --set quota=1Gi`);
  const isWaiting = until(() => cluster.logs().includes("replacing cairn-0\nwaiting for cairn-0"));
  await Promise.race([isWaiting, upgraded]);
  expect(await uids()).toEqual(before);
  release();
  await upgraded;
  expect((await uids()).filter((uid) => before.includes(uid))).toEqual([]);
  expect(await etcdctl("cairn-0", "get", "greeting")).toBe("greeting\nhello\n");
  // Only the API server rejects these values, and it must do so before the cluster shrinks.
  for (const value of [
    "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution" +
      ".nodeSelectorTerms[0].matchExpressions[0].key=a",
    "networkPolicy.enabled=true,networkPolicy.clientsFrom[0].ipBlock.cidr=10.0.0.0/99",
  ]) {
    await expect(cluster.shell(`${UPGRADE} --set 'size=1,${value}'`)).rejects.toThrow("preflight");
  }
  expect((await etcdctl("cairn-0", "member", "list")).match(/started/g)).toHaveLength(3);
  await expect(cluster.shell(`${UPGRADE} --set fullnameOverride=b`)).rejects.toThrow("cannot be");
  await expect(cluster.shell(`${UPGRADE} --set paused=true,size=1`)).rejects.toThrow("cannot be");
}

needs("helm").describe("with Helm", () =>
  needs(API_SERVER).describe("an API server", () =>
    needs("kube-controller-manager").describe("and controllers", () =>
      long.describe("on loopback", () =>
        describeOnLoopback(import.meta.path, "the chart's pods", () => {
          test("keep their quorum in an upgrade without volumes while one is pending", async () => {
            await using cleanup = new AsyncDisposableStack();
            const cluster = await startLoopbackCluster(cleanup);
            await upgradeWithPendingPod(cluster).catch((error) => {
              throw new Error(`${cluster.logs()}\n${error.stack}`);
            });
          });
        }),
      ),
    ),
  ),
);
