// A Kubernetes with a real API server and real controllers, for a network namespace that has only loopback. This file
// stands in for the scheduler and the kubelet.

import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { startControllers, startControlPlane } from "../../conformance/kubernetes/control-plane.ts";
import { TEST_MS } from "../../support/limits.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { LoopbackNode } from "./loopback-node.ts";
import { STORAGE_CLASS } from "./scenarios.ts";

const NAMESPACE = "/api/v1/namespaces/default";
const CONTROLLERS = "statefulset,job,disruption,garbagecollector,serviceaccount,pvc-protection";
const POLL_MS = 250;

/** Moves a pod one step towards the state that a scheduler and a kubelet would give it. */
async function reconcile({ server, node, running, unschedulable }, pod) {
  const { metadata, spec, status } = pod;
  const path = `${NAMESPACE}/pods/${metadata.name}`;
  if (spec.nodeName === undefined) {
    if (unschedulable.has(metadata.name)) {
      if (status.conditions !== undefined) return;
      const conditions = [{ type: "PodScheduled", status: "False", message: "no node is free" }];
      await server.call("PUT", `${path}/status`, { ...pod, status: { ...status, conditions } });
      return;
    }
    await server.call("POST", `${path}/binding`, {
      metadata: { name: metadata.name },
      target: { name: "loopback" },
    });
    return;
  }
  if (!running.has(metadata.uid)) running.set(metadata.uid, node.start(pod));
  const own = running.get(metadata.uid);
  const isDeleted = metadata.deletionTimestamp !== undefined;
  if (isDeleted) own.stopping ??= own.stop();
  const ready = (await own.isReady()) ? "True" : "False";
  if (
    status.phase !== own.phase ||
    status.conditions.find(({ type }) => type === "Ready")?.status !== ready
  ) {
    const conditions = [
      { type: "Ready", status: ready, lastTransitionTime: new Date().toISOString() },
    ];
    const state = own.phase === "Running" ? {} : { terminated: { exitCode: await own.ended } };
    const containerStatuses = [{ name: spec.containers[0].name, state }];
    await server.call("PUT", `${path}/status`, {
      ...pod,
      status: { ...status, phase: own.phase, conditions, containerStatuses },
    });
  } else if (isDeleted && own.phase !== "Running") {
    await server.call("DELETE", path, {
      gracePeriodSeconds: 0,
      preconditions: { uid: metadata.uid },
    });
  }
}

function outputOf({ code, stdout, stderr }, command) {
  if (code !== 0) throw new Error(`exit status ${code} of:\n${command}\n${stdout}${stderr}`);
  return stdout;
}

/** Kubernetes lets only a bound claim grow. */
async function bindClaims(server) {
  const path = `${NAMESPACE}/persistentvolumeclaims`;
  for (const claim of (await server.call("GET", path)).body.items ?? []) {
    if (claim.status.phase === "Bound") continue;
    const body = { ...claim, status: { phase: "Bound" } };
    await server.call("PUT", `${path}/${claim.metadata.name}/status`, body);
  }
}

/** Resolves to a `Cluster` for the scenarios. `cleanup` is an AsyncDisposableStack that stops it. */
export async function startLoopbackCluster(cleanup) {
  const { server, ca, kubeconfig, directory } = await startControlPlane(cleanup);
  await server.call("POST", "/apis/storage.k8s.io/v1/storageclasses", STORAGE_CLASS);
  startControllers(cleanup, { kubeconfig, directory }, CONTROLLERS);

  const lookUp = async (kind, name) =>
    (await server.call("GET", `${NAMESPACE}/${kind.toLowerCase()}s/${name}`)).body;
  const tokenOf = async (name) =>
    (await server.call("POST", `${NAMESPACE}/serviceaccounts/${name}/token`, {})).body.status.token;
  const node = new LoopbackNode({ url: server.url, ca, lookUp, tokenOf });
  cleanup.defer(() => node.remove());
  /** The processes of the pods, by the pods' UIDs. */
  const running = new Map();
  const unschedulable = new Set();
  let isOver = false;
  const kubelet = (async () => {
    for (; !isOver; await Bun.sleep(POLL_MS)) {
      const { items = [] } = (await server.call("GET", `${NAMESPACE}/pods`)).body;
      await Promise.all(
        items.map((pod) => reconcile({ server, node, running, unschedulable }, pod)),
      );
      await bindClaims(server);
    }
  })();
  cleanup.defer(() => {
    isOver = true;
    return kubelet;
  });

  for (const folder of ["deploy", "test"]) {
    symlinkSync(join(repositoryDirectory, folder), join(directory, folder));
  }
  return {
    directory,
    lookUp,
    logs: () => node.logs(),
    shellImage: "shell",
    async shell(commands) {
      const environment = { KUBECONFIG: kubeconfig, HOME: directory };
      const cmd = ["bash", "-eo", "pipefail", "-c", commands];
      const ended = await runProgram({ cmd, cwd: directory, environment, limitMs: TEST_MS });
      return outputOf(ended, commands);
    },
    async exec(name, command) {
      const { metadata } = await lookUp("Pod", name);
      return outputOf(await running.get(metadata.uid).exec(command), command.join(" "));
    },
    async keepPending(name) {
      unschedulable.add(name);
      await server.call("DELETE", `${NAMESPACE}/pods/${name}`);
      await until(async () => (await lookUp("Pod", name)).status?.phase === "Pending");
      return () => void unschedulable.delete(name);
    },
  };
}
