/** Whose certificate lets a client in, over real handshakes: as with etcd, also where the TLS library thinks otherwise. */
import { expect, test } from "bun:test";
import type { AddressInfo } from "node:net";
import { type ConnectionOptions, createServer } from "node:tls";
import { makeAuthority } from "../../test/support/certificates.ts";
import { until } from "../../test/support/until.ts";
import { Counter } from "../base/metrics.ts";
import { readTlsMaterial, verifiedChain } from "./index.ts";
import { useTlsServers } from "./testing/tls-servers.ts";

const servers = useTlsServers();
const { contexts, directory, warnings } = servers;

const rejections = (): unknown[] =>
  warnings
    .filter(([text]) => text === "rejected connection on client endpoint")
    .map(([, fields]) => fields!.error);

test("a CA file alone makes them mandatory; the name reaches the service", async () => {
  const { port } = await servers.start({ ...servers.files, trustedCaFile: servers.ca });
  expect(await servers.call(port)).toBe("refused");
  await until(() => warnings.length > 0);
  const [text, fields] = warnings[0]!;
  expect(text).toBe("rejected connection on client endpoint");
  expect(fields!["remote-addr"]).toMatch(/^127\.0\.0\.1:\d+$/);
  expect(fields!.error).toBe("tls: client didn't provide a certificate");
  const before = contexts.length;
  expect(await servers.call(port, servers.client)).toBe("served");
  expect(contexts.slice(before).map((context) => context.peerName)).toEqual(["alice"]);
});

test("a certificate of another authority is refused", async () => {
  const other = await (await makeAuthority("other")).issue("mallory");
  const { port } = await servers.start({ ...servers.files, trustedCaFile: servers.ca });
  const before = contexts.length;
  expect(await servers.call(port, other)).toBe("refused");
  expect(contexts.length).toBe(before);
  await until(() => rejections().length > 0);
  expect(rejections()).toEqual([
    "tls: failed to verify certificate: x509: certificate signed by unknown authority",
  ]);
});

test("without a CA file the name of a certificate means nothing", async () => {
  const { port } = await servers.start(servers.files);
  expect(await servers.call(port, servers.client)).toBe("served");
  expect(contexts.at(-1)!.peerName).toBe("");
});

test("names that are allowed hold where certificates are asked for", async () => {
  const { files, client } = servers;
  const call = async (allowedHostnames: string[], trustedCaFile: string, identity = client) => {
    const { port } = await servers.start({ ...files, allowedHostnames, trustedCaFile });
    return await servers.call(port, identity);
  };
  expect(await call(["other.example", "localhost"], servers.ca)).toBe("served");
  expect(await call(["other.example"], servers.ca)).toBe("refused");
});

test("a CA file may hold an intermediate certificate alone", async () => {
  const below = await servers.authority.delegate("below");
  const trustedCaFile = directory.write("below.pem", below.cert);
  const { port } = await servers.start({ ...servers.files, trustedCaFile });
  expect(await servers.call(port, await below.issue("bob"))).toBe("served");
  expect(await servers.call(port, servers.client)).toBe("refused");
});

test("a signature with SHA-1 is refused, as by etcd", async () => {
  const weak = await servers.authority.issue("weak", { hash: "SHA-1" });
  const { port } = await servers.start({ ...servers.files, trustedCaFile: servers.ca });
  expect(await servers.call(port, weak)).toBe("refused");
  await until(() => rejections().length > 0);
  expect(rejections()[0]).toContain(
    'x509: cannot verify signature: insecure algorithm ECDSA-SHA1" while trying to verify candidate authority certificate "test authority"',
  );
});

test("a certificate whose key may not sign is refused with the reason", async () => {
  const wrong = await servers.authority.issue("wrong", {
    usages: ["keyEncipherment"],
    algorithm: "RSA",
  });
  const { port } = await servers.start({ ...servers.files, trustedCaFile: servers.ca });
  expect(await servers.call(port, wrong)).toBe("refused");
  await until(() => rejections().length > 0);
  expect(rejections()[0]).toContain("remote certificate's key usage lacks digitalSignature");
});

const YEAR_MS = 365 * 24 * 3600 * 1000;

test.each([
  ["current", YEAR_MS],
  ["overdue", -YEAR_MS],
])("only revoked certificates are refused by a list that is %s", async (state, fromNowMs) => {
  const { authority, client } = servers;
  const nextUpdate = new Date(Date.now() + fromNowMs);
  const list = await authority.revoke([client.serialNumber], nextUpdate);
  const crlFile = directory.write("crl.pem", list);
  const overdueListUses = new Counter();
  const files = { ...servers.files, trustedCaFile: servers.ca, crlFile };
  const { port } = await servers.start(files, { overdueListUses });
  expect(await servers.call(port, client)).toBe("refused");
  await until(() => rejections().length > 0);
  expect(rejections()[0]).toBe(`transport: certificate serial ${client.serialNumber} revoked`);
  expect(await servers.call(port, await authority.issue("bob"))).toBe("served");
  // The list of one authority says nothing about those of another one below it.
  const below = await authority.delegate("below");
  const carol = await below.issue("carol");
  expect(await servers.call(port, { ...carol, cert: `${carol.cert}\n${below.cert}` })).toBe(
    "served",
  );
  const isOverdue = state === "overdue";
  expect(overdueListUses.value).toBe(isOverdue ? 3 : 0);
  expect(warnings.some(([text]) => text.includes("past its next update"))).toBe(isOverdue);
});

test("a resumed session shows the same certificates, so that they are judged again", async () => {
  const { authority, files } = servers;
  const below = await authority.delegate("below");
  const leaf = await below.issue("carol");
  const seen: [boolean, string[]][] = [];
  const { context } = readTlsMaterial({ ...files, trustedCaFile: servers.ca });
  const server = createServer({ ...context }, (socket) => {
    const subjects = verifiedChain(socket).map(({ subject }) => subject);
    seen.push([socket.isSessionReused(), subjects]);
    socket.end("x");
  });
  servers.cleanups.push(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const identity = { key: leaf.key, cert: `${leaf.cert}\n${below.cert}` };
  const session = await visit(port, identity);
  await visit(port, { ...identity, session });
  expect(seen).toEqual([
    [false, ["CN=carol", "CN=below"]],
    [true, ["CN=carol", "CN=below"]],
  ]);
});

/** Connects, reads to the end, and gives the session. */
function visit(port: number, options: ConnectionOptions): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const socket = servers.connect(port, options);
    let last: Buffer;
    socket.on("error", reject);
    socket.on("session", (session) => {
      last = session;
    });
    socket.on("close", () => resolve(last));
    socket.resume();
  });
}
