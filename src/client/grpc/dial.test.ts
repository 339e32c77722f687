/** Which servers the client takes by their certificates: as etcd's client, also where the TLS library thinks otherwise. */
import { afterEach, expect, test } from "bun:test";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { type Leaf, makeAuthority } from "../../../test/support/certificates.ts";
import { parseEndpoint } from "../calls/endpoint.ts";
import type { TlsOptions } from "../calls/options.ts";
import { dial, dialFailureText } from "./dial.ts";

const cleanups: (() => unknown)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

/** "open", or why there is no connection to a server with this certificate. */
async function outcomeOf({ cert, key }: Leaf, tls: TlsOptions): Promise<string> {
  const server = createServer({ cert, key }, (socket) => socket.on("error", () => {}));
  cleanups.push(() => server.close());
  await new Promise<void>((ready) => server.listen(0, "127.0.0.1", ready));
  const { port } = server.address() as AddressInfo;
  const parsed = parseEndpoint(`https://127.0.0.1:${port}`, true);
  if ("failure" in parsed) throw new Error(parsed.failure);
  return new Promise((done) => {
    const onOpen = (socket: { destroy(): void }) => {
      socket.destroy();
      done("open");
    };
    dial(parsed.endpoint, tls, { onOpen, onFailure: done });
  });
}

test("the certificate must have the host's name, or the name that was asked for", async () => {
  const authority = await makeAuthority();
  const ca = authority.cert;
  const server = await authority.issue("server");
  expect(await outcomeOf(server, { ca })).toBe("open");
  expect(await outcomeOf(server, { ca, serverName: "localhost" })).toBe("open");
  expect(await outcomeOf(server, { ca, serverName: "example.test" })).toContain(
    "failed to verify certificate",
  );
  const elsewhere = await authority.issue("server", { addresses: ["198.51.100.7"] });
  expect(await outcomeOf(elsewhere, { ca })).toBe(
    "authentication handshake failed: tls: failed to verify certificate: " +
      "x509: certificate is valid for 198.51.100.7, not 127.0.0.1",
  );
});

test("a trusted intermediate certificate is enough", async () => {
  const below = await (await makeAuthority()).delegate("below");
  expect(await outcomeOf(await below.issue("server"), { ca: below.cert })).toBe("open");
});

test("a signature with SHA-1 is refused", async () => {
  const authority = await makeAuthority();
  const server = await authority.issue("server", { hash: "SHA-1" });
  const outcome = await outcomeOf(server, { ca: authority.cert });
  expect(outcome).toContain("insecure algorithm ECDSA-SHA1");
});

test("an IPv6 address has brackets in errors", () => {
  const parsed = parseEndpoint("http://[::1]:2379", false);
  if ("failure" in parsed) throw new Error(parsed.failure);
  const error = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
  expect(dialFailureText(parsed.endpoint, error, false)).toBe(
    "Error while dialing: dial tcp [::1]:2379: connect: connection refused",
  );
});
