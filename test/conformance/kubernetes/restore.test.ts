// A control plane works after a live restore, once the operator has followed the command's advice.
import { expect } from "bun:test";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { API_SERVER } from "./api-server.ts";
import { startControllers, startControlPlane } from "./control-plane.ts";

const NAMESPACE = "/api/v1/namespaces/default";
const SLICES =
  "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector=kubernetes.io/service-name=web";
const CONTROLLERS = "endpointslice,persistentvolume-binder,serviceaccount";
const LABELS = { app: "web" };
const SIZE = { storage: "1Gi" };
const accessModes = ["ReadWriteOnce"];

async function restoreUnderControllers() {
  await using cleanup = new AsyncDisposableStack();
  const plane = await startControlPlane(cleanup);
  const { server, directory } = plane;
  const ctl = async (...words) => {
    const cmd = [...cairnCommand("ctl"), ...plane.storeFlags, ...words];
    const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const get = async (path) => (await server.call("GET", path)).body;
  const create = (path, name, fields) => {
    const body = { metadata: { name, labels: LABELS }, ...fields };
    return until(async () => (await server.call("POST", path, body)).status === 201);
  };
  const addPod = async (name, podIP) => {
    const spec = { nodeName: "node", containers: [{ name: "web", image: "web" }] };
    await create(`${NAMESPACE}/pods`, name, { spec });
    const pod = await get(`${NAMESPACE}/pods/${name}`);
    await server.call("PUT", `${NAMESPACE}/pods/${name}/status`, {
      ...pod,
      status: { ...pod.status, podIP },
    });
  };
  // With this resource version, the API server responds from its cache.
  const untilBackends = (...addresses) =>
    until(async () => {
      const { items = [] } = await get(`${SLICES}&resourceVersion=0`);
      const found = items
        .flatMap(({ endpoints }) => endpoints ?? [])
        .flatMap((each) => each.addresses);
      return found.sort().join() === addresses.join();
    });
  const untilPhase = (path, phase) => until(async () => (await get(path)).status?.phase === phase);
  const bindClaim = async (name) => {
    const claims = `${NAMESPACE}/persistentvolumeclaims`;
    await create(claims, name, { spec: { accessModes, resources: { requests: SIZE } } });
    await untilPhase(`${claims}/${name}`, "Bound");
  };

  const controllers = startControllers(cleanup, plane, CONTROLLERS);
  await create("/api/v1/nodes", "node");
  await create(`${NAMESPACE}/services`, "web", {
    spec: { selector: LABELS, ports: [{ port: 80 }] },
  });
  await create("/api/v1/persistentvolumes", "disk", {
    spec: { accessModes, capacity: SIZE, hostPath: { path: "/disk" } },
  });
  await create(`${NAMESPACE}/events`, "before", { involvedObject: { namespace: "default" } });
  await addPod("a", "10.1.0.1");
  await untilBackends("10.1.0.1");
  await untilPhase("/api/v1/persistentvolumes/disk", "Available");
  const snapshot = join(directory, "snapshot.db");
  await ctl("snapshot", "save", snapshot);
  await addPod("b", "10.1.0.2");
  await untilBackends("10.1.0.1", "10.1.0.2");
  await bindClaim("first");

  const dryRun = await ctl("restore", "--snapshot", snapshot, "--dry-run", "-w=json");
  expect(JSON.parse(dryRun).warnings.join()).toContain("replaces the Events");
  const output = await ctl("restore", "--snapshot", snapshot, "--yes");
  const advice = expect.stringMatching(/restart kube-controller-manager.*replaces the Events/s);
  expect(output.split("The cluster was restored")).toEqual([advice, advice]);
  expect((await get(`${NAMESPACE}/events/before`)).kind).toBe("Event");
  expect((await get(`${NAMESPACE}/pods/b`)).code).toBe(404);

  controllers.kill("SIGKILL");
  startControllers(cleanup, plane, CONTROLLERS);
  await untilBackends("10.1.0.1");
  await addPod("c", "10.1.0.3");
  await server.call("DELETE", `${NAMESPACE}/pods/a?gracePeriodSeconds=0`);
  await untilBackends("10.1.0.3");
  await bindClaim("second");
}

needs(API_SERVER).describe("with an API server", () =>
  needs("kube-controller-manager").describe("and controllers", () =>
    long.test(
      "a Service and a claim work after a restore and the advised restart",
      restoreUnderControllers,
    ),
  ),
);
