// A running API server shows the restored objects, although it serves lists from its cache.
import { expect, test } from "bun:test";
import { CertificateDirectory } from "../../support/certificates.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { LiveRestore, saveSnapshot } from "../../support/cluster/live-restore.ts";
import { TEST_MS } from "../../support/limits.ts";
import { describeWithProgram } from "../../support/other-program.ts";
import { serverCommand } from "../../support/reference-etcd.ts";
import { API_SERVER, ApiServer } from "./api-server.ts";
import { securedStore } from "./secured-store.ts";

const MAPS = "/api/v1/namespaces/default/configmaps";

describeWithProgram(API_SERVER, "conda-forge's kubernetes-server", API_SERVER, () => {
  test(
    "shows the restored objects without a restart",
    async () => {
      const command = serverCommand("cairn");
      const cluster = await ClusterProcesses.start({ command, size: 1 });
      const { endpoint } = cluster.members[0]!;
      const files = new CertificateDirectory();
      let api: ApiServer | undefined;
      try {
        const flags = ["--authorization-mode=AlwaysAllow"];
        const { authority } = await securedStore("cairn", files);
        api = await ApiServer.start({ endpoints: [`http://${endpoint}`], authority, flags });
        const create = (name: string) =>
          cluster.wait(name, async () => {
            return (await api!.call("POST", MAPS, { metadata: { name } })).status === 201;
          });
        const cacheHas = (names: string) =>
          cluster.wait(`${names} in the cache`, async () => {
            const { items = [] } = (await api!.call("GET", `${MAPS}?resourceVersion=0`)).body;
            return items.map(({ metadata }) => metadata.name).join() === names;
          });
        await create("before");
        const snapshot = await saveSnapshot(endpoint, cluster.directory);
        await api.call("DELETE", `${MAPS}/before`);
        await create("after");
        await cacheHas("after");
        const run = new LiveRestore([endpoint]);
        await run.upload(snapshot);
        await run.until("ready");
        await run.commit();
        await cacheHas("before");
        expect((await api.call("GET", `${MAPS}/after`)).status).toBe(404);
        await create("later");
        await cacheHas("before,later");
      } finally {
        await api?.remove();
        await cluster.remove();
        files.remove();
      }
    },
    TEST_MS,
  );
});
