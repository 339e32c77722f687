// A real API server that enforces RBAC, with a configuration file for Helm and kubectl.

import { CertificateDirectory } from "../../support/certificates.ts";
import { startMember } from "../../support/reference-etcd.ts";
import { ApiServer, TOKEN } from "./api-server.ts";
import { securedStore } from "./secured-store.ts";

/** `cleanup` is an AsyncDisposableStack, which stops the server and removes `directory`. */
export async function startControlPlane(cleanup) {
  const remove = (each) => each.remove();
  const files = cleanup.adopt(new CertificateDirectory(), remove);
  const { authority, options } = await securedStore("cairn", files);
  const store = cleanup.adopt(await startMember(options), remove);
  const flags = ["--authorization-mode=RBAC"];
  const server = cleanup.adopt(
    await ApiServer.start({ endpoints: [store.url], authority, flags }),
    remove,
  );
  const cluster = { server: server.url, "certificate-authority-data": btoa(authority.cert) };
  const kubeconfig = files.write(
    "kubeconfig",
    JSON.stringify({
      "current-context": "test",
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
      clusters: [{ name: "test", cluster }],
      users: [{ name: "test", user: { token: TOKEN } }],
    }),
  );
  const client = await authority.issue("operator");
  /** The flags with which `cairn ctl` reaches the store. */
  const storeFlags = [
    `--endpoints=${store.url}`,
    `--cacert=${files.write("operator-ca.crt", authority.cert)}`,
    `--cert=${files.write("operator.crt", client.cert)}`,
    `--key=${files.write("operator.key", client.key)}`,
  ];
  return { storeFlags, server, ca: authority.cert, kubeconfig, directory: files.path };
}

/** Starts a controller manager with the controllers in a comma-separated list, and returns its process. */
export function startControllers(cleanup, { kubeconfig, directory }, names) {
  const cmd = [
    "kube-controller-manager",
    `--kubeconfig=${kubeconfig}`,
    `--controllers=${names}`,
    `--flex-volume-plugin-dir=${directory}/plugins`,
    "--leader-elect=false",
    "--secure-port=0",
  ];
  const child = Bun.spawn({ cmd, stdout: "ignore", stderr: "ignore" });
  return cleanup.adopt(child, () => child.kill("SIGKILL"));
}
