// Follows "Replace the CA" in the guide to certificates, beside programs that read their TLS files only at their start.
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import * as http2 from "node:http2";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { long } from "../../support/marks.ts";
import { until } from "../../support/until.ts";
import { commandBlocksOf } from "../documents/command-blocks.ts";
import { Operator } from "../member/doctor-operator.ts";

const [addCa, reissueClients, reissueMembers, verify, removeCa] = commandBlocksOf(
  "docs/guides/certificates.md",
)
  .map(({ text }) => text)
  .filter((text) => text.includes("certs/new"));

/** `connect` resolves with a connection that has been served, and always uses the files of the program's start. */
function startProgram(directory, url, name) {
  const [ca, cert, key] = ["ca.crt", `client-${name}.crt`, `client-${name}.key`].map((file) =>
    readFileSync(`${directory}/certs/${file}`),
  );
  const connect = () =>
    new Promise((resolve, reject) => {
      const session = http2.connect(url, { ca, cert, key }).on("error", reject);
      const watch = session.request({ ":path": "/watch/routes/" }).on("error", reject);
      watch.on("response", () => resolve(session)).resume();
    });
  return { connect };
}

long.test("a program that is restarted when doctor names it survives the new CA", async () => {
  await using cluster = new ClusterProcesses({ command: cairnCommand("server"), size: 1 });
  const member = await cluster.make();
  const operator = new Operator(cluster);
  const [url, certs] = [`https://${member.endpoint}`, `${cluster.directory}/certs`];
  await operator.do(`cairn cert init; cairn cert issue server m1 --host 127.0.0.1
    for name in root ingress forgotten; do cairn cert issue client $name; done`);
  member.spawn([
    ...cluster.flagsOf("new"),
    ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
    ...[`--cert-file=${certs}/server-m1.crt`, `--key-file=${certs}/server-m1.key`],
    ...["--client-cert-auth", `--trusted-ca-file=${certs}/ca.crt`],
  ]);
  Object.assign(operator.environment, {
    ETCDCTL_ENDPOINTS: url,
    ETCDCTL_CACERT: "certs/ca.crt",
    ETCDCTL_CERT: "certs/client-root.crt",
    ETCDCTL_KEY: "certs/client-root.key",
  });
  const succeeds = async (commands) => (await operator.try(commands)).code === 0;
  const isNamed = (expected) =>
    until(async () => {
      const { notes = [] } = await operator.report();
      const note = notes.find(({ check }) => check === "certificates")?.what ?? "";
      return Bun.deepEquals((note.match(/(?<=")\w+(?=")/g) ?? []).sort(), expected);
    });
  await until(() => succeeds("cairn ctl endpoint health"));
  const before = await startProgram(cluster.directory, url, "ingress").connect();
  const forgotten = await startProgram(cluster.directory, url, "forgotten").connect();
  await isNamed([]);

  await operator.do(addCa);
  await isNamed(["forgotten", "ingress", "root"]);
  await operator.do(reissueClients);
  await isNamed(["forgotten", "ingress"]);
  before.destroy();
  const ingress = startProgram(cluster.directory, url, "ingress");
  const after = await ingress.connect();
  await isNamed(["forgotten"]);

  await operator.do(reissueMembers);
  await until(() => succeeds(verify));
  await operator.do(removeCa);
  await until(() => forgotten.destroyed);
  expect(after.destroyed).toBe(false);
  const again = await ingress.connect();
  for (const session of [after, again]) session.destroy();
});
